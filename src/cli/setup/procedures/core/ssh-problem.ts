import { sshUser } from "../../../../cluster/trust/core/ssh-access.ts";

export const notInstalled = "ssh is not installed; install OpenSSH's client";

/** Explains a failure of ssh, which has one exit code for all causes. */
export function sshProblem(destination: string, output: string): string {
  if (output === notInstalled) return output;
  const lines = output.split(/[\r\n]+/).filter((line) => line.trim() !== "");
  return `ssh to ${destination} failed (${lines.slice(-3).join("; ")}); ${adviceFor(destination, output)}`;
}

export function isForwardRejected(output: string): boolean {
  return /open failed|forwarding (request )?failed/.test(output);
}

export function isLoginRejected(output: string): boolean {
  return /Permission denied \(|Host key verification failed|Too many authentication|ssh: connect to host/.test(
    output,
  );
}

function adviceFor(destination: string, output: string): string {
  if (/has changed/i.test(output))
    return "if the host was reinstalled, remove its old key with ssh-keygen -R; otherwise do not connect";
  if (/Host key verification failed/.test(output))
    return `run ssh ${destination} once to accept the host key, or add the key to ~/.ssh/known_hosts`;
  if (isForwardRejected(output))
    return "check that argosy.service runs on the server, and that sshd lets this user forward to port 2379 (AllowTcpForwarding, PermitOpen)";
  if (destination.startsWith(`${sshUser}@`) && /Permission denied/.test(output))
    return "check that ssh offers the key of these credentials, that they are not revoked, and that sshd's AllowUsers has this user";
  return `check that ssh ${destination} works${/closed|reset|Broken pipe|not responding/.test(output) ? ", and repeat the command" : ""}`;
}
