/** An answer about a key in the format of `--output`. */
import { escaping } from "../../../../base/printable.ts";
import type { Call } from "../command.ts";
import { array, object, string } from "../print/go-json.ts";
import type { KeyAnswer, V2Node } from "./keys.ts";

export function showAnswer({ given, terminal }: Call, answer: KeyAnswer): void {
  const format = given.text("output");
  const printer = printers[format];
  if (printer) terminal.write(Buffer.from(printer(answer)));
  else terminal.complain(`Unsupported output format: ${format}`);
}

const printers: Readonly<Record<string, (answer: KeyAnswer) => string>> = { simple, extended, json };

function simple({ action, node, prevNode }: KeyAnswer): string {
  if (action !== "delete") return `${node.value ?? ""}\n`;
  return prevNode ? `PrevNode.Value: ${prevNode.value ?? ""}\n` : "";
}

function extended({ action, node, prevNode, index }: KeyAnswer): string {
  const lines = [
    escaping`Key: ${node.key ?? ""}`,
    `Created-Index: ${node.createdIndex ?? 0}`,
    `Modified-Index: ${node.modifiedIndex ?? 0}`,
    ...(prevNode ? [`PrevNode.Value: ${prevNode.value ?? ""}`] : []),
    `TTL: ${node.ttl ?? 0}`,
    `Index: ${index}`,
    ...(action === "delete" ? [] : ["", node.value ?? ""]),
  ];
  return `${lines.join("\n")}\n`;
}

function json({ action, node, prevNode }: KeyAnswer): string {
  return `${object({
    action: string(action),
    node: nodeJson(node),
    prevNode: prevNode ? nodeJson(prevNode) : "null",
  })}\n`;
}

function nodeJson(node: V2Node): string {
  return object({
    key: string(node.key ?? ""),
    dir: node.dir ? "true" : undefined,
    value: string(node.value ?? ""),
    nodes: node.nodes ? array(node.nodes.map(nodeJson)) : "null",
    createdIndex: String(node.createdIndex ?? 0),
    modifiedIndex: String(node.modifiedIndex ?? 0),
    expiration: node.expiration === undefined ? undefined : string(node.expiration),
    ttl: node.ttl ? String(node.ttl) : undefined,
  });
}
