/** Commands that administer (members, users, roles) print their problem as it is, and end with 1. */
import { messageOf } from "../../../../base/errors.ts";
import type { Call, Handler } from "../command.ts";
import { AnswerError, ClusterError } from "./cluster-error.ts";
import { plain } from "./exit.ts";

export function admin(work: (call: Call) => Promise<void>): Handler {
  return async (call) => {
    try {
      await work(call);
    } catch (error) {
      if (error instanceof ClusterError || error instanceof AnswerError) throw plain(messageOf(error));
      throw error;
    }
  };
}

export function noWords({ given }: Call): void {
  if (given.words.length > 0) throw plain("No arguments accepted");
}

/** The only word. */
export function nameOf({ given }: Call, what: string): string {
  const [name, ...more] = given.words;
  if (name === undefined || more.length > 0) throw plain(`Please provide a ${what}`);
  return name;
}
