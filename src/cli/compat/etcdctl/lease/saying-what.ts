/** The lease commands say what failed, and why in brackets. */
import { KvError } from "../../../../store/errors.ts";
import { CtlError, exitCode } from "../exit.ts";
import { refusalOf } from "../refusal.ts";

export async function sayingWhat<Answer>(what: string, work: Promise<Answer>): Promise<Answer> {
  try {
    return await work;
  } catch (error) {
    if (!(error instanceof KvError)) throw error;
    throw new CtlError(exitCode.failed, `failed to ${what} (${refusalOf(error)})`, { cause: error });
  }
}
