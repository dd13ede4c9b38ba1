/** This folder has what only servers before 0.5.0 need. They store no operations, so the client takes each step itself. */
import { CliError } from "../errors.ts";

/** The agent lacks the route, or the leader lacks the command. Those releases have no error code for the latter. */
const unknownCommand =
  /has no route [A-Z]+ \/|the leader does not know this command|the leader runs a release without \w+;|this command needs the operator role/;

/** Null if the server or the leader is too old for the request, which then did nothing. */
export async function unlessTooOld<Response>(request: Promise<Response>): Promise<Response | null> {
  try {
    return await request;
  } catch (error) {
    if (error instanceof CliError && unknownCommand.test(error.message)) return null;
    throw error;
  }
}
