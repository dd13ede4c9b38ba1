/** The TLS options of a command, with the ssh route of its credentials. */
import type { ConnectionOptions } from "node:tls";
import { type ClientTls, clientTlsOptions, readTlsFile } from "../../host/tls/client-tls.ts";
import type { Terminal } from "../terminal.ts";
import { type CredentialsFile, routeOf } from "./credentials-file.ts";
import type { SshDialer } from "./ssh-dialer.ts";

export type CommandTls = ConnectionOptions & { readonly dialer?: SshDialer };

/** Throws TlsFileError and CliError. */
export async function commandTls(
  files: ClientTls,
  file: CredentialsFile | null,
  terminal: Terminal,
): Promise<CommandTls> {
  const tls = clientTlsOptions({
    ...files,
    read: (flag, path) => (path === file?.path ? Buffer.from(file.text) : readTlsFile(flag, path)),
  });
  const route = routeOf(file, terminal.environment);
  if (!file || !route) return tls;
  const { SshDialer } = await import("./ssh-dialer.ts");
  return { ...tls, dialer: new SshDialer(route, file, tls, terminal) };
}
