/** `agent volume move`, `promote`, `restore` and `remove`. */
import type { VolumeView } from "../../apps/data/volumes/core/views.ts";
import { escaping } from "../../base/printable.ts";
import { binarySizeText } from "../../base/size-text.ts";
import { exactOf } from "../backup/flags.ts";
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { usageError } from "../errors.ts";
import { show } from "../output.ts";
import { confirm } from "./confirm.ts";
import { copyOf, ofVolume, removeCommand } from "./names.ts";
import { awaitTask, followTask } from "./task.ts";

export const handleMove: Handler = async (given, terminal) => {
  const body = {
    to: given.maybe("to"),
    alreadyCopied: given.flag("already-copied"),
    ...(given.flag("force") && { force: true }),
  };
  const input = { ...ofVolume(given.text("volume")), body };
  const client = await connect(given, terminal);
  const start = await client.call("POST /argosy/v1/volumes/:id/move", input);
  return followTask(start, `moved to ${start.host}`, { client, given, terminal });
};

export const handlePromote: Handler = async (given, terminal) => {
  const body = { to: given.maybe("to"), force: given.flag("force"), dryRun: given.flag("dry-run") };
  const client = await connect(given, terminal);
  const start = await client.call("POST /argosy/v1/volumes/:id/promote", {
    ...ofVolume(given.text("volume")),
    body,
  });
  if (!body.dryRun) return followTask(start, `promoted on ${start.host}`, { client, given, terminal });
  const lines = [`${start.volumes.join(", ")} would be promoted on ${start.host}`, ...(start.warnings ?? [])];
  return show(given, terminal, start, () => lines.map((line) => escaping`${line}\n`).join(""));
};

export const handleRestore: Handler = async (given, terminal) => {
  const [copy, isEmpty] = [copyOf(given), given.flag("empty")];
  if (copy === undefined && !isEmpty)
    return (await import("../backup/restore.ts")).handleRestore(given, terminal);
  const id = given.maybe("volume");
  const hasOthers =
    given.flag("all") ||
    given.flag("backup") ||
    exactOf(given) ||
    (given.maybe("at") ?? given.maybe("from") ?? given.maybe("only")) !== undefined;
  if (id === undefined || hasOthers || (isEmpty && copy !== undefined))
    throw usageError(
      "--empty and --copy need one volume, and cannot be combined with each other, --at, --backup, --from, --all or --only",
    );
  const [named, to] = [ofVolume(id), given.maybe("to")];
  const client = await connect(given, terminal);
  const start =
    copy === undefined
      ? await client.call("POST /argosy/v1/volumes/:id/reset", { ...named, body: { to } })
      : await client.call("POST /argosy/v1/volumes/:id/revert", { ...named, body: { copy, to } });
  return followTask(start, `${isEmpty ? "starts empty" : "restored"} on ${start.host}`, {
    client,
    given,
    terminal,
  });
};

export const handleRemove: Handler = async (given, terminal) => {
  const query = { copy: copyOf(given), forget: given.flag("forget") };
  const named = ofVolume(given.text("volume"));
  const client = await connect(given, terminal);
  const volume = await client.call("GET /argosy/v1/volumes/:id", named);
  const { id } = volume;
  // A dry run, so that a request that would be rejected fails before the prompt.
  await client.call("DELETE /argosy/v1/volumes/:id", { ...ofVolume(id), query });
  const command = `${removeCommand(id, query.copy)}${query.forget ? " --forget" : ""}`;
  await confirm({ name: id, effect: removalText(volume, query.copy), command }, given, terminal);
  const start = await client.call("DELETE /argosy/v1/volumes/:id", {
    ...ofVolume(id),
    query: { ...query, confirm: id },
  });
  const isDetached = given.flag("detach");
  if (!isDetached) await awaitTask(start, { client, given, terminal });
  const what = query.copy === undefined ? "" : ` kept copy ${query.copy}`;
  return show(given, terminal, start, () => escaping`${id}: ${isDetached ? "removing" : "removed"}${what}\n`);
};

function removalText(volume: VolumeView, copyId: number | undefined): string {
  const { id, copies } = volume;
  const place = ({ host, sizeBytes }: Pick<VolumeView, "host" | "sizeBytes">): string =>
    `on ${host}${sizeBytes === null ? "" : ` (${binarySizeText(sizeBytes)})`}`;
  const copy = copies.find((each) => each.id === copyId);
  if (copy) return `permanently deletes kept copy ${copy.id} of ${id} ${place(copy)}`;
  if (volume.type === "host-path") return `drops the record of ${id}, and leaves the files on ${volume.host}`;
  const kept = copies.map((each) => `, and its kept copy ${each.id} ${place(each)}`);
  return `permanently deletes the volume ${id} ${place(volume)}${kept.join("")}`;
}
