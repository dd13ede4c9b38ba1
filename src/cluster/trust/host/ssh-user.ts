/** The system user through which the ssh keys of credentials reach the API. Its files belong to root. */
import { rm } from "node:fs/promises";
import { messageOf } from "../../../base/errors.ts";
import { Commands } from "../../../host/command/commands.ts";
import { readOrEmpty } from "../../../host/read-file.ts";
import { replaceFile } from "../../../host/replace-file.ts";
import { TrustError } from "../core/errors.ts";
import { sshUser } from "../core/ssh-access.ts";

/** Below /home, where SELinux lets sshd read keys. */
const home = `/home/${sshUser}`;
const keysPath = `${home}/.ssh/authorized_keys`;
const headerOf = (cluster: string): string => `# Written by the agent of the Argosy cluster ${cluster}.\n`;
/** The exit code of useradd(8). */
const userExists = 9;

/** A cluster without keys changes nothing on the host, unless it had some. Rejects with TrustError. */
export async function writeSshKeys(cluster: string, lines: readonly string[]): Promise<void> {
  const present = readOrEmpty(keysPath);
  const text = headerOf(cluster) + lines.map((line) => `${line}\n`).join("");
  if (present === text || (lines.length === 0 && !present.startsWith(headerOf(cluster)))) return;
  try {
    if (present === "") {
      // sshd rejects a user whose password is locked with "!", which is the default.
      const words = [
        "--system",
        "-M",
        "--home-dir",
        home,
        "--shell",
        "/bin/false",
        "--password",
        "*",
        sshUser,
      ];
      const { status, errors } = await new Commands().run("useradd", words);
      if (status !== 0 && status !== userExists) throw new Error(errors.trim());
    }
    await replaceFile(keysPath, text, { mode: 0o644, directoryMode: 0o755 });
  } catch (cause) {
    throw new TrustError(
      "trust.unavailable",
      `cannot set up the ssh user ${sshUser}: ${messageOf(cause)}`,
      cause,
    );
  }
}

/** userdel fails while the user is logged in, but a user without keys is harmless. */
export async function removeSshUser(cluster: string): Promise<void> {
  if (!readOrEmpty(keysPath).startsWith(headerOf(cluster))) return;
  await rm(home, { recursive: true });
  await new Commands().run("userdel", [sshUser]).catch(() => {});
}
