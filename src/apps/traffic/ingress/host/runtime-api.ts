/** HAProxy's runtime API: the current worker's socket, and the master's. Methods reject with ProxyError. */
import { connect } from "node:net";
import { errnoOf, messageOf } from "../../../../base/errors.ts";
import { proxyFiles } from "../core/names.ts";
import { type Processes, parseProcesses } from "../core/output.ts";
import { ProxyError } from "./errors.ts";

/** Counted second by second, so that a pause of the agent or of the whole machine is not held against HAProxy. */
const silenceSecondsMax = { worker: 10, master: 3 } as const;
const responseBytesMax = 64 * 2 ** 20;
/** A line of commands must fit in one of HAProxy's buffers, and contain a limited number of words. */
const commandsPerLine = 16;
const workerIsGone = "Can't find the target PID";

export class RuntimeApi {
  readonly #directory: string;
  readonly #suffix: string;
  /** Until such a process responds again, calls fail after a second, so that those in the queue do not delay its restart. */
  readonly #isSilent = { worker: false, master: false };

  /** `suffix` is appended to the names of the sockets. */
  constructor(directory: string, suffix = "") {
    this.#suffix = suffix;
    this.#directory = directory;
  }

  /** Returns all responses as one text. */
  async worker(...commands: readonly string[]): Promise<string> {
    let output = "";
    for (let start = 0; start < commands.length; start += commandsPerLine)
      output += await this.#send("worker", commands.slice(start, start + commandsPerLine).join(";"));
    return output;
  }

  /** The master keeps a connection open until it reads `quit`. */
  master(command: string): Promise<string> {
    return this.#send("master", `${command};quit`);
  }

  async processes(): Promise<Processes> {
    const processes = parseProcesses(await this.master("show proc"));
    if (!processes) throw new ProxyError("HAProxy did not list its processes; see agent logs argosy-ingress");
    return processes;
  }

  #send(process: "worker" | "master", line: string): Promise<string> {
    return new Promise((resolve, reject) => {
      const chunks: Buffer[] = [];
      const socket = connect(`${this.#directory}/${proxyFiles[`${process}Socket`]}${this.#suffix}`);
      let silentSeconds = 0;
      const timer = setInterval(() => {
        if (++silentSeconds < silenceSecondsMax[process] && !this.#isSilent[process]) return;
        this.#isSilent[process] = true;
        socket.destroy();
        reject(new ProxyError(`HAProxy did not respond for ${silenceSecondsMax[process]} s`, "proxy.stuck"));
      }, 1000);
      socket.on("close", () => clearInterval(timer));
      socket.on("data", (chunk: Buffer) => {
        silentSeconds = 0;
        this.#isSilent[process] = false;
        chunks.push(chunk);
        if (socket.bytesRead > responseBytesMax) socket.destroy(new Error("the response is too large"));
        // HAProxy 3 ignores the rest of the line, and so its `quit`.
        if (chunks.length > 1 || !chunk.includes(workerIsGone)) return;
        socket.destroy();
        resolve("");
      });
      socket.on("end", () => resolve(Buffer.concat(chunks).toString("latin1")));
      socket.on("error", (error) => {
        const isDown = ["ENOENT", "ECONNREFUSED"].includes(errnoOf(error) ?? "");
        const problem = isDown
          ? "HAProxy is not running"
          : `a command to HAProxy failed: ${messageOf(error)}`;
        reject(
          new ProxyError(`${problem}; see agent logs argosy-ingress`, isDown ? "proxy.down" : "proxy.failed"),
        );
      });
      socket.write(`${line}\n`);
    });
  }
}
