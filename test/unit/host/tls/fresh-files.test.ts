import { readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "tap";
import { parseConfig } from "../../../../src/agent/config/config.ts";
import type { Logger } from "../../../../src/base/ports.ts";
import { FreshFiles } from "../../../../src/host/tls/fresh-files.ts";
import { portFiles } from "../../../../src/host/tls/port-files.ts";
import { authority, early, expired } from "../../../support/certificates.ts";

function listening(): { logger: Logger; said: string[] } {
  const said: string[] = [];
  const say = (_fields: object, message: string): void => void said.push(message);
  const logger: Logger = { debug() {}, info: say, warn: say, error: say, child: () => logger };
  return { logger, said };
}

test("files are read when they have changed, and bad ones leave the former", async (t) => {
  const { logger, said } = listening();
  const path = join(t.testdir({ file: "1" }), "file");
  let reads = 0;
  const read = (): number => {
    reads++;
    if (reads === 2) throw new Error("cannot be read");
    return reads;
  };
  const files = new FreshFiles({ paths: [path], read }, { logger });
  t.equal(files.current(), 1);
  t.equal(files.current(), 1);
  t.equal(reads, 1);
  const renew = (text: string): void => {
    writeFileSync(`${path}.new`, text);
    renameSync(`${path}.new`, path);
  };
  renew("22");
  t.equal(files.current(), 1, "the former stays");
  t.equal(files.current(), 1);
  t.equal(reads, 2, "and the bad one is not read again");
  renew("333");
  t.equal(files.current(), 3);
  t.match(said, [/failed to reload .*keeping the previous ones/, /^reloaded certificate files/]);
});

test("a file that cannot even be looked at leaves the former", async (t) => {
  const { logger, said } = listening();
  const path = join(t.testdir({ file: "1" }), "file");
  const read = (): number => Number(readFileSync(path, "utf8"));
  const files = new FreshFiles({ paths: [path], read }, { logger });
  t.equal(files.current(), 1);
  rmSync(path);
  symlinkSync(path, path); // ELOOP; for an agent that is not root, a directory that is closed to it does the same
  t.equal(files.current(), 1);
  rmSync(path);
  writeFileSync(path, "2");
  t.equal(files.current(), 2);
  t.match(said, [/failed to reload .*keeping the previous ones/, /^reloaded certificate files/]);
});

test("a certificate that is out of date is served, and said", async (t) => {
  const { issue } = authority(t);
  for (const [dates, says] of [
    [expired, /has expired/],
    [early, /is not valid yet/],
  ] as const) {
    const { cert, key } = issue("server", dates);
    const { client } = parseConfig({
      "listen-client-urls": "https://127.0.0.1:1",
      "cert-file": cert,
      "key-file": key,
    }).tls;
    if (client?.identity.type !== "files") return t.fail("the files are its identity");
    const { logger, said } = listening();
    t.ok(portFiles(client, { files: client.identity, logger }).current().context.cert);
    t.match(said, [says]);
  }
});
