/** `agent project stop`, `start` and `rollback`. */
import type { ServiceChange } from "../../apps/services/core/views.ts";
import type { Arguments, Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { forSteps, show } from "../output.ts";
import { followChanges } from "../service/follow.ts";
import { checkProjectName } from "../service/names.ts";

function paramsOf(given: Arguments): { name: string } {
  const name = given.text("project");
  checkProjectName(name);
  return { name };
}

/** Each request changes the next services in the order of their dependencies. */
function inOrder(verb: "stop" | "start"): Handler {
  return async (given, terminal) => {
    const input = { params: paramsOf(given), body: { inOrder: !given.flag("detach") } };
    const client = await connect(given, terminal);
    const changes: ServiceChange[] = [];
    const follow = (some: readonly ServiceChange[]): Promise<number> | number =>
      some.length > 0 ? followChanges(some, client, given, forSteps(given, terminal)) : 0;
    // A service that cannot start must not delay those that do not need it.
    const canWait = ({ hasDependents }: ServiceChange): boolean => hasDependents === false;
    let code = 0;
    while (code === 0) {
      const next = await client.call(`POST /argosy/v1/projects/:name/${verb}`, input);
      if (next.changes.length === 0) break;
      changes.push(...next.changes);
      code = await follow(next.changes.filter((change) => !canWait(change)));
    }
    code ||= await follow(changes.filter(canWait));
    show(given, terminal, { changes }, () => (changes.length > 0 ? "" : `There is nothing to ${verb}.\n`));
    return code;
  };
}

export const handleStop: Handler = inOrder("stop");
export const handleStart: Handler = inOrder("start");

export const handleRollback: Handler = async (given, terminal) => {
  const input = { params: paramsOf(given), body: { force: given.flag("force") } };
  const client = await connect(given, terminal);
  const { changes, notes = [] } = await client.call("POST /argosy/v1/projects/:name/rollback", input);
  for (const note of notes) terminal.complain(`agent: note: ${note}`);
  return followChanges(changes, client, given, terminal);
};
