/** A store driven through its v2 tree, and events as short texts: `set /a=2 @8/8 was /a=1 @7/7`. */
import { utf8 } from "../../src/base/bytes.ts";
import { finish } from "../../src/base/steps.ts";
import { requestOf } from "../../src/store/state/v2/change-request.ts";
import { V2Error } from "../../src/store/state/v2/errors.ts";
import { nameOf } from "../../src/store/state/v2/paths.ts";
import type { V2Change, V2Event, V2Node, V2WatchRequest } from "../../src/store/state/v2/v2-client.ts";
import type { StoreWorld } from "./store-world.ts";

/** A change whose values are texts. */
export interface TextChange extends Omit<V2Change, "value" | "previousValue"> {
  readonly value: string;
  readonly previousValue: string | null;
}

const plain: TextChange = {
  operation: "set",
  path: "/",
  value: "",
  isDirectory: false,
  recursive: false,
  ttlSeconds: null,
  refresh: false,
  previousValue: null,
  previousIndex: 0,
};

/** A plain set, but for what is given. */
export function aChange(init: Partial<TextChange>): V2Change {
  const { value, previousValue, ...rest } = { ...plain, ...init };
  return {
    ...rest,
    value: utf8.encode(value),
    previousValue: previousValue === null ? null : utf8.encode(previousValue),
  };
}

/** `a=1`: a file, its created and its modified index, what is left of its time, and its children. */
export function nodeText(node: V2Node): string {
  const what = node.isDirectory ? `${node.path}${node.path === "/" ? "" : "/"}` : node.path;
  const value = node.value === null ? "" : `=${utf8.decode(node.value)}`;
  const end = node.expiresMs === null ? "" : ` until ${node.expiresMs}`;
  const nodes = node.nodes === null ? "" : ` [${node.nodes.map(nodeText).join(", ")}]`;
  return `${what}${value} @${node.createdIndex}/${node.modifiedIndex}${end}${nodes}`;
}

export function eventText({ action, node, previous }: V2Event): string {
  return `${action} ${nodeText(node)}${previous ? ` was ${nodeText(previous)}` : ""}`;
}

/** What the client of a watcher got. */
export interface Seen {
  readonly texts: string[];
  ended: boolean;
  close(): void;
}

export function change(world: StoreWorld, init: Partial<TextChange>): string {
  const outcome = world.done("v2-change", requestOf(aChange(init)));
  return outcome.refusal ? refusalText(outcome.refusal) : eventText(outcome.event);
}

export function get(world: StoreWorld, path: string, recursive: boolean = false): string {
  return refusable(() => {
    const read = world.store.tree.read(nameOf(path), recursive);
    return nodeText("path" in read ? read : finish(read));
  });
}

export function watch(world: StoreWorld, request: Partial<V2WatchRequest>): Seen {
  const whole = { path: "/", recursive: false, stream: false, waitIndex: 0, ...request };
  const seen: Seen = { texts: [], ended: false, close: () => {} };
  const sink = {
    event: (event: V2Event) => seen.texts.push(eventText(event)) > 0,
    ended: () => {
      seen.ended = true;
    },
  };
  const refusal = refusable(() => {
    seen.close = world.store.treeWatches.watch(whole, sink, null);
    return "";
  });
  if (refusal !== "") seen.texts.push(refusal);
  return seen;
}

function refusable(work: () => string): string {
  try {
    return work();
  } catch (error) {
    if (error instanceof V2Error) return refusalText(error);
    throw error;
  }
}

function refusalText({ detail }: V2Error): string {
  return `${detail.errorCode} ${detail.cause} (${detail.index})`;
}
