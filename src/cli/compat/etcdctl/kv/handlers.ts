/** `etcdctl get | put | del`. */
import { buffer } from "node:stream/consumers";
import type { Handler } from "../command.ts";
import { badArguments } from "../exit.ts";
import { show } from "../print/show.ts";
import { withServers } from "../servers.ts";
import { delRequest, getRequest, putRequest } from "./requests.ts";

export const handleGet: Handler = async (call) => {
  const { given } = call;
  const request = { ...getRequest(given), count_only: given.yes("count-only") };
  // In the other forms the count would not be seen (etcdctl has the flag since 3.5).
  if (request.count_only && given.text("write-out") !== "fields")
    throw badArguments("--count-only is only for `--write-out=fields`");
  const valuesOnly = given.yes("print-value-only");
  if (valuesOnly && given.text("write-out") !== "simple")
    throw badArguments("print-value-only is only for `--write-out=simple`");
  const response = await withServers(call, ({ kv, options }) => kv.range(request, options));
  await show(call, "get", { ...response, valuesOnly });
};

export const handlePut: Handler = async (call) => {
  const request = await putRequest(call.given, () => buffer(call.terminal.chunks()));
  await show(call, "put", await withServers(call, ({ kv, options }) => kv.put(request, options)));
};

export const handleDel: Handler = async (call) => {
  const request = delRequest(call.given);
  await show(call, "del", await withServers(call, ({ kv, options }) => kv.deleteRange(request, options)));
};
