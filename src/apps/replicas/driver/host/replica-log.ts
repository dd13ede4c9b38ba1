/** Adds lines to a replica's log. Program output may contain secrets, and the log is the only place that viewers cannot read. */
import { appendFile } from "node:fs/promises";
import { join } from "node:path";
import { messageOf } from "../../../../base/errors.ts";
import { ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { explained, logHint } from "../core/causes.ts";
import { embeddedLogDirectory } from "./open-driver.ts";
import type { Failure, ReplicaHost } from "./replica-host.ts";

const outputLengthMax = 1000;

export class FailureLog {
  readonly #unit: string;
  readonly #host: ReplicaHost;
  /** A failure that repeats is logged once. */
  #lastLine = "";

  constructor(unit: string, host: ReplicaHost) {
    this.#unit = unit;
    this.#host = host;
  }

  /** Writes the failure's output to the replica's log, and returns the text to report. */
  async record(failure: Failure | null): Promise<string | null> {
    if (failure === null) {
      this.#lastLine = "";
      return null;
    }
    const unit = this.#unit;
    const output = oneLine((failure.output ?? "").trim().slice(-outputLengthMax));
    if (output === "") return failure.problem;
    const line = `${failure.problem}: ${output}`;
    if (line !== this.#lastLine) {
      this.#lastLine = line;
      await appendToLog(unit, line, this.#host).catch((error) =>
        this.#host.logger.warn(
          { unit, line, problem: messageOf(error) },
          "failed to write to the replica's log",
        ),
      );
    }
    return `${failure.problem}; ${logHint(unit)}`;
  }
}

/** Only the text of a ServiceError is known to be the agent's own. Any other may quote a program. */
export function failureOf(step: string, error: unknown): Failure {
  const output = messageOf(error);
  return error instanceof ServiceError ? { problem: output } : { problem: explained(step, output), output };
}

export function oneLine(text: string): string {
  return text.replace(/\p{Cc}+/gu, " ");
}

/** Throws if the line was not written. */
async function appendToLog(unit: string, line: string, host: ReplicaHost): Promise<void> {
  if (host.driver === "embedded") {
    const path = join(embeddedLogDirectory(host.dataDir), unit);
    return appendFile(path, frameOf(`${line}\n`, host.clock.wallMs()), { mode: 0o600 });
  }
  // journalctl --unit includes what root has logged with OBJECT_SYSTEMD_UNIT=.
  const input = `MESSAGE=${line}\nPRIORITY=4\nSYSLOG_IDENTIFIER=argosy\nOBJECT_SYSTEMD_UNIT=${unit}\n`;
  const { status } = await host.commands.run("logger", ["--journald"], { input });
  if (status !== 0) throw new Error(`logger --journald exited with status ${status}`);
}

/** The format is described in units/supervisor/host/log-frame.ts. */
function frameOf(text: string, wallMs: number): Buffer {
  const bytes = Buffer.from(text);
  const head = Buffer.alloc(32);
  const fields = [bytes.length, wallMs / 1000, (wallMs % 1000) * 1e6, process.pid];
  for (const [index, field] of fields.entries()) head.writeBigUInt64LE(BigInt(Math.floor(field)), 8 * index);
  return Buffer.concat([head, bytes]);
}
