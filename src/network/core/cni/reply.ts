/** What the runtime gets back: text for standard output and an exit status (flannel.md 6.1). */
import { messageOf } from "../../../base/errors.ts";
import { isObject, jsonOrNull } from "../../../base/json.ts";
import { fieldOf } from "../json.ts";
import { CniError, cniCode } from "./errors.ts";
import { cniVersions, newestVersion } from "./version.ts";

export interface CniReply {
  readonly exitCode: number;
  /** Empty where there is nothing to say. */
  readonly output: string;
}

/** What DEL, CHECK, STATUS and GC say when all is well. */
export const silence: CniReply = { exitCode: 0, output: "" };

export function success(result: object): CniReply {
  return { exitCode: 0, output: `${JSON.stringify(result)}\n` };
}

/** In the version that was asked for, if that can be found out. */
export function failure(error: unknown, input: string): CniReply {
  const known = error instanceof CniError ? error.detail : { number: cniCode.generic, details: "" };
  const body = {
    cniVersion: versionAsked(input),
    code: known.number,
    msg: messageOf(error),
    ...(known.details === "" ? {} : { details: known.details }),
  };
  return { exitCode: 1, output: `${JSON.stringify(body)}\n` };
}

/** The answer to VERSION, which needs neither a network nor an agent. */
export function versions(input: string): CniReply {
  return success({ cniVersion: versionAsked(input), supportedVersions: cniVersions });
}

function versionAsked(input: string): string {
  const config: unknown = jsonOrNull(input);
  const version = isObject(config) && fieldOf(config, "cniVersion");
  return typeof version === "string" && version !== "" ? version : newestVersion;
}

/** The message in a failure's output, which may be a delegate's. */
export function problemOf(output: string): string {
  const body: unknown = jsonOrNull(output);
  return isObject(body) && typeof body.msg === "string" ? body.msg : output.trim();
}
