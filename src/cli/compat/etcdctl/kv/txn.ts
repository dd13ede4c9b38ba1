/** `etcdctl txn`: conditions and requests from standard input. */
import type { Call, Handler } from "../command.ts";
import { badArguments, CtlError, exitCode } from "../exit.ts";
import { Lines } from "../input.ts";
import { show } from "../print/show.ts";
import { withServers } from "../servers.ts";
import { parseCompare, parseRequest } from "./txn-lines.ts";

export const handleTxn: Handler = async (call) => {
  const { given, terminal } = call;
  if (given.words.length > 0) throw badArguments("txn command does not accept argument");
  const lines = new Lines(terminal);
  const txn = {
    compare: await part(call, lines, "compares:", async (line) => parseCompare(line)),
    success: await part(call, lines, "success requests (get, put, del):", parseRequest),
    failure: await part(call, lines, "failure requests (get, put, del):", parseRequest),
  };
  const response = await withServers(call, ({ kv, options }) => kv.txn(txn, options), { patient: true });
  await show(call, "txn", response);
};

/** Lines up to an empty one. */
async function part<Item>(
  { given, terminal }: Call,
  lines: Lines,
  title: string,
  read: (line: string) => Promise<Item>,
): Promise<Item[]> {
  if (given.yes("interactive")) terminal.out(`${title}\n`);
  const items: Item[] = [];
  for (;;) {
    const line = await lines.next();
    if (line === null) throw new CtlError(exitCode.invalidInput, "EOF");
    if (line.trim() === "") return items;
    items.push(await read(line.trim()));
  }
}
