/** The `agent image` commands. */
import { shortDigest } from "../../apps/spec/model/image.ts";
import { escaping } from "../../base/printable.ts";
import { sizeText } from "../../base/size-text.ts";
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { forSteps, show } from "../output.ts";
import { columns } from "../table.ts";

export const handlePush: Handler = async (given, terminal) => {
  const { pushedText, pushImage } = await import("./push.ts");
  const source = {
    image: given.text("name"),
    archive: given.maybe("archive"),
    engine: given.maybe("engine"),
  };
  const result = await pushImage(source, await connect(given, terminal), forSteps(given, terminal));
  return show(given, terminal, result, () => pushedText(result));
};

function hostsText(hosts: readonly string[]): string | null {
  return hosts.length > 5 ? `${hosts.length} hosts` : hosts.join(",") || null;
}

export const handleList: Handler = async (given, terminal) => {
  const list = await (await connect(given, terminal)).call("GET /argosy/v1/images", { timeoutMs: 30_000 });
  show(given, terminal, list, () =>
    columns(list.images, {
      IMAGE: ({ names }) => names.join(","),
      DIGEST: ({ digest }) => shortDigest(digest),
      SOURCE: ({ source }) => source,
      SIZE: ({ size }) => sizeText(size),
      HOSTS: ({ hosts }) => hostsText(hosts),
      COPIES: ({ copies }) => hostsText(copies),
      SERVICES: ({ running }) => running.join(",") || null,
      "KEPT FOR": ({ services, running, tools = [] }) =>
        [...tools, ...services.filter((name) => !running.includes(name))].join(",") || null,
    }),
  );
  for (const problem of list.problems) terminal.complain(`warning: ${problem}`);
  return 0;
};

export const handleRemove: Handler = async (given, terminal) => {
  const client = await connect(given, terminal);
  const result = await client.call("DELETE /argosy/v1/images/:name", {
    params: { name: given.text("name") },
  });
  return show(given, terminal, result, () => escaping`Removed the tag ${result.name}\n`);
};

export const handlePrune: Handler = async (given, terminal) => {
  const client = await connect(given, terminal);
  const result = await client.call("POST /argosy/v1/images/prune", {
    body: { all: given.flag("all") },
    timeoutMs: 150_000,
  });
  const lines = [
    ...result.tags.map((name) => escaping`Removed the tag ${name}\n`),
    ...result.hosts
      .filter(({ images, bytes }) => images + bytes > 0)
      .map(
        ({ host, images, bytes }) =>
          escaping`${host}: removed ${images} image${images === 1 ? "" : "s"} from podman, and ${sizeText(bytes)} of stored layers\n`,
      ),
  ];
  show(
    given,
    terminal,
    result,
    () =>
      lines.join("") ||
      "Nothing to remove. For the earlier stages of builds and for failed builds, run podman image prune where they were made.\n",
  );
  for (const problem of result.problems) terminal.complain(`warning: ${problem}`);
  return 0;
};
