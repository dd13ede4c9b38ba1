/** Downloads a file of the client's own release. The checksum comes with the client, so no server or proxy has to be trusted. */
import { createHash } from "node:crypto";
import { readFile, stat } from "node:fs/promises";
import type { IncomingMessage } from "node:http";
import { basename } from "node:path";
import { errnoOf, messageOf } from "../../base/errors.ts";
import { capacityText } from "../../base/size-text.ts";
import { HttpClient } from "../../host/outgoing/http-client.ts";
import { replaceFile } from "../../host/replace-file.ts";
import { failure } from "../errors.ts";
import type { Terminal } from "../terminal.ts";

interface Checksum {
  readonly sha256: string;
  readonly bytes: number;
}

/** The file release.json of a published client (build/release.ts). */
export interface Release {
  /** Of the directory, without a final slash. */
  readonly url: string;
  readonly files: Readonly<Record<string, Checksum>>;
}

const redirectsMax = 5;

const sha256Of = (content: Buffer): string => createHash("sha256").update(content).digest("hex");

export async function hasChecksum(path: string, { sha256, bytes }: Checksum): Promise<boolean> {
  try {
    return (await stat(path)).size === bytes && sha256Of(await readFile(path)) === sha256;
  } catch {
    return false;
  }
}

/** Writes nothing before the checksum matches, so an interrupted download leaves no file. Throws AgentError. */
export async function download(
  release: Release,
  path: string,
  terminal: Terminal,
  idleMs: number = 60_000,
): Promise<void> {
  const name = basename(path);
  const url = new URL(`${release.url}/${name}`);
  const expected = release.files[name]!;
  terminal.complain(`Downloading ${url}`);
  const idle = new AbortController();
  const timer = setTimeout(() => idle.abort(), idleMs);
  let content: Buffer;
  try {
    const response = await get(url, new HttpClient(terminal.environment), idle.signal);
    content = await readVerified(response, expected, (bytes) => {
      timer.refresh();
      terminal.progress?.(`Downloading ${name}: ${capacityText(bytes)} of ${capacityText(expected.bytes)}`);
    });
  } catch (error) {
    const reason = idle.signal.aborted ? `no data for ${idleMs / 1000} s` : messageOf(error);
    throw failure(`cannot download ${url} (${reason}); try again, or put that file in the current directory`);
  } finally {
    clearTimeout(timer);
  }
  // Several commands may download at once.
  await replaceFile(path, content, {
    mode: 0o600,
    directoryMode: 0o700,
    suffix: `.${process.pid}.tmp`,
  }).catch((error: unknown) => {
    throw failure(
      `cannot write ${path} (${errnoOf(error)}); set XDG_CONFIG_HOME to a writable directory with free space`,
    );
  });
}

async function get(first: URL, client: HttpClient, signal: AbortSignal): Promise<IncomingMessage> {
  let url = first;
  for (let redirects = 0; redirects <= redirectsMax; redirects++) {
    const response = await client.send(url, { signal });
    const { statusCode = 0, headers } = response;
    if (statusCode === 200) return response;
    response.destroy();
    if (statusCode < 300 || statusCode > 399 || !headers.location) throw failure(`status ${statusCode}`);
    url = new URL(headers.location, url);
    if (!["https:", first.protocol].includes(url.protocol))
      throw failure("redirected to a URL without HTTPS");
  }
  throw failure(`more than ${redirectsMax} redirects`);
}

async function readVerified(
  response: IncomingMessage,
  expected: Checksum,
  onProgress: (bytes: number) => void,
): Promise<Buffer> {
  const content = Buffer.alloc(expected.bytes);
  let bytes = 0;
  for await (const chunk of response) {
    if (bytes + chunk.length > expected.bytes) throw failure(`larger than ${expected.bytes} bytes`);
    bytes += chunk.copy(content, bytes);
    onProgress(bytes);
  }
  if (bytes < expected.bytes) throw failure(`received ${bytes} of ${expected.bytes} bytes`);
  if (sha256Of(content) !== expected.sha256) throw failure("wrong SHA-256");
  return content;
}
