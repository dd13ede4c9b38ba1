/** The `agent certificate` commands. */
import { domainToASCII } from "node:url";
import type { CertificateView } from "../../apps/traffic/certificates/core/views.ts";
import { escaping } from "../../base/printable.ts";
import { decodeTextFile } from "../../base/text-file.ts";
import type { Arguments, Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { failure, usageError } from "../errors.ts";
import { show, timeText } from "../output.ts";
import { readBounded } from "../read-bounded.ts";
import { columns } from "../table.ts";

const fileBytesMax = 96 * 1024;

export const handleList: Handler = async (given, terminal) => {
  const client = await connect(given, terminal);
  const { certificates } = await client.call("GET /argosy/v1/certificates");
  return show(given, terminal, certificates, () => {
    const table = columns(certificates, {
      NAME: nameOf,
      SOURCE: ({ source }) => source,
      STATE: ({ state }) => state,
      EXPIRES: ({ expiresAt }) => timeText(expiresAt),
      RENEWS: ({ renewAt }) => timeText(renewAt),
      ISSUER: ({ issuer }) => issuer ?? "",
    });
    const errors = certificates.map(errorLine).join("");
    return errors ? `${table}\n${errors}` : table;
  });
};

export const handleUpload: Handler = async (given, terminal) => {
  if (given.maybe("key") && !given.maybe("cert"))
    throw usageError(
      "agent certificate upload: pass the certificate's key with --key-file; --key is for connecting",
    );
  const texts: string[] = [];
  for (const file of new Set([given.text("file"), given.maybe("key-file") ?? given.text("file")])) {
    const bytes = await readBounded(file, fileBytesMax, terminal);
    if (bytes.length > fileBytesMax)
      throw failure(`${file} is larger than 96 KiB; pass only the server's chain and key`);
    texts.push(decodeTextFile(bytes).replace(/[^\n -~]/g, ""));
  }
  const client = await connect(given, terminal);
  const view = await client.call("POST /argosy/v1/certificates", { body: { pem: texts.join("\n") } });
  const note = view.state === "unused" ? "No route uses it yet; see agent certificate list\n" : "";
  const text = escaping`Uploaded the certificate for ${view.names.join(", ")}, valid until ${timeText(view.expiresAt)}\n`;
  return show(given, terminal, view, () => text + note);
};

export const handleRemove: Handler = async (given, terminal) => {
  const client = await connect(given, terminal);
  const view = await client.call("POST /argosy/v1/certificates/remove", { body: { name: hostOf(given) } });
  return show(given, terminal, view, () => escaping`Removed the certificate for ${view.names.join(", ")}\n`);
};

export const handleRenew: Handler = async (given, terminal) => {
  const client = await connect(given, terminal);
  const view = await client.call("POST /argosy/v1/certificates/renew", { body: { name: hostOf(given) } });
  return show(given, terminal, view, () =>
    view.retryAt === null
      ? escaping`Requested a new certificate for ${nameOf(view)}; see agent certificate list for the result\n`
      : escaping`The CA allows no request for ${nameOf(view)} before ${timeText(view.retryAt)}; the cluster will try again then\n`,
  );
};

export const handleCa: Handler = async (given, terminal) => {
  const client = await connect(given, terminal);
  const response = await client.call("GET /argosy/v1/certificates/ca");
  return show(given, terminal, response, () => response.certificate);
};

/** As routes store it: in lowercase, and in Punycode. */
function hostOf(given: Arguments): string {
  const name = given.text("name").replace(/\.$/, "");
  return domainToASCII(name) || name;
}

function nameOf({ names }: CertificateView): string {
  return names.length > 1 ? `${names[0]} (+${names.length - 1})` : names[0]!;
}

function errorLine({ names, error, retryAt }: CertificateView): string {
  const next = retryAt === null ? "" : ` (next attempt at ${timeText(retryAt)})`;
  return error === null ? "" : escaping`${names[0]!}: ${error}${next}\n`;
}
