/** The flags, API calls and output that `agent init`, `agent join` and `agent reset` share. */
import { open } from "node:fs/promises";
import { defaultAdminSocket } from "../../agent/config/admin-socket.ts";
import { AgentError, errnoOf, messageOf } from "../../base/errors.ts";
import { decodeTextFile } from "../../base/text-file.ts";
import { ApiClient } from "../client.ts";
import type { Arguments } from "../command.ts";
import { durationMs } from "../duration.ts";
import { unusableFile } from "../errors.ts";
import { requestLeave } from "../leave/handler.ts";
import type { Terminal } from "../terminal.ts";
import type { SetupPorts } from "./procedures/ports.ts";
import type { SetupOptions } from "./procedures/steps.ts";

export function setupOptions(given: Arguments): SetupOptions {
  return {
    dataDir: given.text("data-dir"),
    name: given.maybe("name"),
    advertise: given.maybe("advertise"),
    withService: !given.flag("no-service"),
    opensFirewall: given.flag("open-firewall"),
    timeoutMs: durationMs("timeout", given.text("timeout")) || Number.POSITIVE_INFINITY,
  };
}

export function localClient(socket: string = defaultAdminSocket): ApiClient {
  return new ApiClient(`unix://${socket}`);
}

export function setupPorts(terminal: Terminal, socket?: string): SetupPorts {
  return {
    progress: { working: (text) => terminal.progress?.(text), note: (line) => terminal.complain(line) },
    agent: {
      status: () =>
        localClient(socket)
          .call("GET /argosy/v1/status")
          .catch((error: unknown) => {
            if (!(error instanceof AgentError)) throw error;
            return error.code === "cli.unreachable" ? "unreachable" : "failed";
          }),
      network: () => localClient(socket).call("GET /argosy/v1/network"),
      leases: () => localClient(socket).call("GET /argosy/v1/network/leases"),
      check: (subnets) => localClient(socket).call("POST /argosy/v1/network/check", { body: { subnets } }),
      leave: (options) => requestLeave(localClient(socket), options),
    },
  };
}

/** The text of a small file that holds a token or key; `-` is standard input. Throws CliError. */
export async function readSecret(
  flag: string,
  path: string,
  terminal: Terminal,
  bytesMax = 4096,
): Promise<string> {
  const chunks: Uint8Array[] = [];
  try {
    await using file = path === "-" ? null : await open(path);
    for await (const chunk of file?.createReadStream({ autoClose: false }) ?? terminal.chunks()) {
      chunks.push(chunk);
      if (Buffer.concat(chunks).length > bytesMax) throw new Error(`it is larger than ${bytesMax} bytes`);
    }
  } catch (cause) {
    const reason = errnoOf(cause) === "ENOENT" ? "no such file" : messageOf(cause);
    throw unusableFile(
      path,
      `--${flag}: cannot read ${path === "-" ? "standard input" : path}: ${reason}`,
      cause,
    );
  }
  return decodeTextFile(Buffer.concat(chunks));
}
