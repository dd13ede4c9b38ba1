/** A registry on loopback that a test can make misbehave, and the parts of a server that pull from it. */
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { createServer as createSecureServer } from "node:https";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { mediaTypes } from "../../../../../src/apps/replicas/images/core/manifest.ts";
import { ContentStore, digestOf } from "../../../../../src/apps/replicas/images/shell/content-store.ts";
import { HandClock } from "../../../../support/hand-clock.ts";
import { freePort } from "../../../../support/ports.ts";

export type Handler = (request: IncomingMessage, response: ServerResponse) => unknown;

export const json = (value: unknown): Buffer => Buffer.from(JSON.stringify(value));
export const descriptor = (bytes: Buffer) => ({ digest: digestOf(bytes), size: bytes.length });

export function sampleImage(seed = "layer") {
  const layer = Buffer.alloc(300_000, `${seed} 0123456`);
  const config = json({ os: "linux", architecture: "amd64", rootfs: { diff_ids: [digestOf(layer)] } });
  const parts = { config: descriptor(config), layers: [descriptor(layer)] };
  const manifest = json({ schemaVersion: 2, mediaType: mediaTypes.manifest, ...parts });
  return { layer, config, manifest, digest: digestOf(manifest) };
}

export function indexOf(...entries: [manifest: Buffer, platform?: string][]): Buffer {
  const manifests = entries.map(([bytes, platform]) => {
    const [os, architecture, variant] = platform?.split("/") ?? [];
    return { ...descriptor(bytes), ...(os && { platform: { os, architecture, variant } }) };
  });
  return json({ schemaVersion: 2, mediaType: mediaTypes.index, manifests });
}

/** A directory with these files, which is deleted after the test. */
export function directoryWith(t, files: Record<string, string | Buffer> = {}): string {
  const root = mkdtempSync(join(tmpdir(), "argosy-images-"));
  t.teardown(() => rmSync(root, { recursive: true, force: true }));
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(root, name)), { recursive: true });
    writeFileSync(join(root, name), content);
  }
  return root;
}

export function openStore(t, clock = new HandClock()): ContentStore {
  return new ContentStore({ directory: join(directoryWith(t), "images"), host: "h1" }, clock);
}

export function partialFiles({ directory }: ContentStore): string[] {
  return readdirSync(directory).includes("partial") ? readdirSync(join(directory, "partial")) : [];
}

export async function listen(t, handler: Handler, tls?: { cert: string; key: string }) {
  const requests: IncomingMessage[] = [];
  const server = (tls ? createSecureServer(tls) : createServer()).on("request", (request, response) => {
    requests.push(request);
    handler(request, response);
  });
  const port = await freePort();
  await once(server.listen(port, "127.0.0.1"), "listening");
  t.teardown(() => server.close().closeAllConnections());
  return { host: `127.0.0.1:${port}`, requests, server };
}

/** Serves the contents by digest, and the first of them under every tag. */
export function serving(...contents: Buffer[]): Handler {
  return ({ url, headers }, response) => {
    const digest = /sha256:\w+/.exec(url!)?.[0];
    const bytes = digest ? contents.find((each) => digestOf(each) === digest) : contents[0];
    if (!bytes) return response.writeHead(404).end();
    const offset = Number(/\d+/.exec(headers.range ?? "0"));
    if (offset >= bytes.length) return response.writeHead(416).end();
    response.setHeader("docker-content-digest", digestOf(bytes));
    const range = { "content-range": `bytes ${offset}-${bytes.length - 1}/${bytes.length}` };
    response.writeHead(offset ? 206 : 200, offset ? range : {}).end(bytes.subarray(offset));
  };
}

export function status(code: number, headers = {}): Handler {
  return (_, response) => response.writeHead(code, headers).end();
}

/** One handler per request. The last one handles all further requests. */
export function inTurn(...handlers: Handler[]): Handler {
  return (request, response) => (handlers.length > 1 ? handlers.shift()! : handlers[0]!)(request, response);
}
