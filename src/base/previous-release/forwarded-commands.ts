/** The names under which agents of release 0.6.0 forward some commands to the leader. The arguments are the same. */

const currentNames: ReadonlyMap<unknown, string> = new Map([
  ["restricted", "confined"],
  ["deployApplication", "deploy"],
]);

interface Call {
  readonly operation: string;
  readonly args: readonly unknown[];
}

/** The call with the names of this release. The second argument of `confined` is the name of the command that it wraps. */
export function withCurrentNames(call: Call): Call {
  const operation = currentNames.get(call.operation) ?? call.operation;
  if (operation !== "confined") return { operation, args: call.args };
  const [grant, command, ...rest] = call.args;
  return { operation, args: [grant, currentNames.get(command) ?? command, ...rest] };
}
