/**
 * An event of the v2 tree as etcd writes it (etcd.md 14.3). Most are a file or two and made in one go; a large directory comes in
 * pieces, so that it can be sent in slices of work.
 */
import type { V2Action, V2Event, V2Node } from "../../state/v2/v2-client.ts";
import { phrase, TextWriter } from "./text-writer.ts";

/** Nodes that are written at once. */
const nodesAtOnce = 100;
/** So much of a path and a value weighs as one more. */
const bytesPerNode = 2048;

const front = (action: V2Action) => phrase(`{"action":"${action}","node":`);
const fronts = {
  get: front("get"),
  set: front("set"),
  create: front("create"),
  update: front("update"),
  delete: front("delete"),
  compareAndSwap: front("compareAndSwap"),
  compareAndDelete: front("compareAndDelete"),
  expire: front("expire"),
};
const said = {
  previous: phrase(',"prevNode":'),
  key: phrase('{"key":'),
  value: phrase(',"value":'),
  modifiedIndex: phrase(',"modifiedIndex":'),
  createdIndex: phrase(',"createdIndex":'),
};

/** Whether it is a directory that weighs more than that. */
export function isLarge({ node }: V2Event): boolean {
  return node.nodes !== null && weightUpTo(node.nodes, nodesAtOnce) >= nodesAtOnce;
}

function weightUpTo(nodes: readonly V2Node[], most: number): number {
  let weight = nodes.length;
  for (let at = 0; at < nodes.length && weight < most; at++) {
    const { path, value, nodes: below } = nodes[at]!;
    weight += Math.floor((path.length + (value?.length ?? 0)) / bytesPerNode);
    if (below !== null) weight += weightUpTo(below, most - weight);
  }
  return weight;
}

/** With the line feed that etcd puts behind it; valid until `to` is used again. `nowMs` is wall clock: what is left of a TTL is told. */
export function eventBytes(to: TextWriter, { action, node, previous }: V2Event, nowMs: number): Buffer {
  writeNode(to.begin().phrase(fronts[action]), node, nowMs);
  if (previous !== null) writeNode(to.phrase(said.previous), previous, nowMs, action === "expire");
  return to.ascii("}\n").take();
}

/** The same in pieces, about a node each. There is no previous one to what is large. */
export function* eventPieces({ action, node }: V2Event, nowMs: number): Generator<string, void, void> {
  yield `{"action":"${action}","node":`;
  yield* nodePieces(new TextWriter(), node, nowMs);
  yield "}\n";
}

function writeNode(to: TextWriter, node: V2Node, nowMs: number, isRemoved = false): void {
  const { nodes } = node;
  writeFront(to, node, nowMs, isRemoved);
  if (nodes !== null && nodes.length > 0) {
    for (const child of nodes) writeNode(to.ascii(child === nodes[0] ? ',"nodes":[' : ","), child, nowMs);
    to.ascii("]");
  }
  writeBack(to, node);
}

function* nodePieces(to: TextWriter, node: V2Node, nowMs: number): Generator<string, void, void> {
  const { nodes } = node;
  writeFront(to, node, nowMs);
  if (nodes !== null && nodes.length > 0) {
    for (const child of nodes)
      yield* nodePieces(to.ascii(child === nodes[0] ? ',"nodes":[' : ","), child, nowMs);
    to.ascii("]");
  }
  writeBack(to, node);
  yield to.take().toString();
}

/** What stands before the children. The root has no key (etcd.md 14.3). */
function writeFront(
  to: TextWriter,
  { path, value, isDirectory, expiresMs }: V2Node,
  nowMs: number,
  isRemoved = false,
): void {
  if (path === "/") to.ascii('{"dir":true');
  else {
    to.phrase(said.key).quoted(path);
    if (isDirectory) to.ascii(',"dir":true');
    else if (value !== null) to.phrase(said.value).quotedBytes(value);
  }
  if (expiresMs === null) return;
  to.ascii(',"expiration":').quoted(new Date(expiresMs).toISOString());
  // Until its removal is applied, an expired key keeps its last second: clients read a missing `ttl` as "does not expire".
  const ttl = Math.max(Math.ceil((expiresMs - nowMs) / 1000), isRemoved ? 0 : 1);
  if (ttl !== 0) to.ascii(',"ttl":').integer(ttl);
}

function writeBack(to: TextWriter, { modifiedIndex, createdIndex }: V2Node): void {
  if (modifiedIndex !== 0) to.phrase(said.modifiedIndex).integer(modifiedIndex);
  if (createdIndex !== 0) to.phrase(said.createdIndex).integer(createdIndex);
  to.ascii("}");
}
