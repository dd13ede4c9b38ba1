/** OpenSSH between lab hosts. */
import { existsSync } from "node:fs";
import type { Host } from "./hosts.ts";

export const sshdSkipReason = existsSync("/usr/sbin/sshd") ? null : "sshd is missing; install openssh-server";

const directory = "/etc/lab-sshd";
const config = `HostKey ${directory}/host_key
AuthorizedKeysFile ${directory}/authorized_keys .ssh/authorized_keys
PermitRootLogin prohibit-password
PasswordAuthentication no
StrictModes no
UsePAM yes
PidFile none
LogLevel DEBUG1
`;

/**
 * Starts sshd on `server`, which must run systemd, until its next boot. Root on `client` can then log in there as any user, by name
 * or address and without a prompt.
 */
export async function allowSsh(client: Host, server: Host): Promise<void> {
  // Under a lock, because several servers may be set up at once.
  const clientKey = await client.must(`mkdir -p -m 700 /root/.ssh; cd /root/.ssh
    flock . sh -c 'test -e id_ed25519 || ssh-keygen -q -t ed25519 -N "" -f id_ed25519'
    cat id_ed25519.pub`);
  server.write(`${directory}/config`, config);
  const hostKey = await server.must(
    `set -e; cd ${directory}; mkdir -p /run/sshd
    cat >>authorized_keys
    test -e host_key || ssh-keygen -q -t ed25519 -N "" -f host_key
    systemctl is-active -q lab-sshd ||
      systemd-run -q --unit lab-sshd --service-type notify /usr/sbin/sshd -D -E ${directory}/log -f ${directory}/config
    cat host_key.pub`,
    { input: clientKey },
  );
  await client.must("cat >>/root/.ssh/known_hosts", { input: `${server.name},${server.ip} ${hostKey}` });
}

/** The logins and forwarded connections that the host has accepted so far. */
export function sshCounts(server: Host) {
  const count = (text: string) => server.read(`${directory}/log`).split(text).length - 1;
  return {
    logins: count("Accepted publickey"),
    connections: count("server_request_direct_tcpip: originator"),
  };
}
