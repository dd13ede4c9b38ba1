/** What `watch` is to look at, and which program to run: from the words and from ETCDCTL_WATCH_KEY and ETCDCTL_WATCH_RANGE_END. */
import { prefixEnd } from "../../../../base/bytes.ts";
import type { Init } from "../../../../store/state/kv.ts";
import type { WatchCreateRequest } from "../../../../store/state/wire/messages.ts";
import { badArguments } from "../exit.ts";
import type { Given } from "../given.ts";
import { bytesOf } from "../words.ts";

export interface WatchWords {
  readonly request: Init<WatchCreateRequest>;
  readonly program: readonly string[];
}

/** Throws CtlError. */
export function watchWords(
  { given, ...line }: { given: Given /** Flags as of the line itself. */; interactive: boolean },
  environment: Readonly<Record<string, string | undefined>>,
): WatchWords {
  const key = environment.ETCDCTL_WATCH_KEY ?? "";
  const end = environment.ETCDCTL_WATCH_RANGE_END ?? "";
  if (key === "" && end !== "")
    throw badArguments(`ETCDCTL_WATCH_KEY is empty but got ETCDCTL_WATCH_RANGE_END=${JSON.stringify(end)}`);
  const { separator } = given;
  const named = given.words.slice(0, separator ?? given.words.length);
  const program = separator === undefined ? [] : given.words.slice(separator);
  if (separator !== undefined && program.length === 0)
    throw badArguments("bad number of arguments (found separator --, but no commands)");
  if (key !== "" && named.length > 0 && !line.interactive)
    throw badArguments("bad number of arguments (found conflicting environment key)");
  const words = key === "" ? named : [key, ...(end === "" ? [] : [end])];
  if (words.length === 0) throw badArguments("bad number of arguments");
  return { request: requestOf(words, given), program };
}

function requestOf(words: readonly string[], given: Given): Init<WatchCreateRequest> {
  const [first, end] = words;
  const prefix = given.yes("prefix");
  if (prefix && words.length === 2) throw badArguments("`range_end` and `--prefix` are mutually exclusive");
  const key = bytesOf(first!);
  const all = prefix && key.length === 0;
  const range_end = prefix ? prefixEnd(key) : words.length === 2 ? bytesOf(end!) : undefined;
  return {
    key: all ? Buffer.of(0) : key,
    ...(range_end ? { range_end } : {}),
    start_revision: given.whole("rev"),
    prev_kv: given.yes("prev-kv"),
    progress_notify: given.yes("progress-notify"),
  };
}
