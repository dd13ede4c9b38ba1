/** `agent cp`, and the directories of `agent volume import` and `export`, with each tar on each side. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { test } from "tap";
import { download, upload } from "../../../src/cli/exec/copy.ts";
import { pack, unpack } from "../../../src/cli/volume/tar.ts";

const tars = { gnu: "/usr/bin/tar", bsd: "/usr/bin/bsdtar", busybox: "/bin/busybox" };
const skip =
  !Object.values(tars).every(existsSync) && "needs the packages libarchive-tools and busybox-static";
const sh = (script, cwd) => execFileSync("sh", ["-ec", script], { cwd, encoding: "latin1" });

const name = "a\\tb [x]";
const tree = `long=$(printf %0150d 0); mkdir -p empty $long/$long; echo deep >$long/$long/$long
  echo start >holes; truncate -s 1M holes; echo end >>holes; truncate -s 2M holes; truncate -s 1M zeros
  echo a >'grüße 日本'; echo b >"$(printf 'e\\314\\201')"; echo c >"$(printf 'caf\\351')"; echo d >._holes; echo e >@list
  echo f >./-run; chmod 755 ./-run; ln ./-run hard; ln -s $long/$long/$long link; ln -s /none absolute; ln -s ../none up
  find . -type f -exec touch -d @1500000000 {} +`;
const listing = (directory) =>
  sh(
    "{ find . -printf '%p %y %m %l\\n' -type f -printf '%p %n %Ts\\n' -exec cksum {} +; } | LC_ALL=C sort",
    directory,
  );

for (const local of Object.keys(tars))
  for (const LC_ALL of local === "bsd" ? ["C", "C.UTF-8"] : ["C"])
    test(`${local} tar on this machine, in the locale ${LC_ALL}`, { skip }, async (t) => {
      const root = mkdtempSync(`${tmpdir()}/argosy-tar-`);
      sh("mkdir gnu bsd busybox", root);
      for (const [dialect, path] of Object.entries(tars)) symlinkSync(path, `${root}/${dialect}/tar`);
      const source = `${root}/${name}`;
      mkdirSync(source);
      sh(tree, source);
      const expected = listing(source);
      const { env } = process;
      process.env = { PATH: `${root}/${local}:/usr/bin:/bin`, LC_ALL };
      t.teardown(() => {
        process.env = env;
        rmSync(root, { recursive: true });
      });

      for (const dialect of Object.keys(tars)) {
        const there = `${root}/${dialect}`;
        const remote = async ([program, ...words], { input, output }) => {
          const child = spawn(program, words, { env: { PATH: `${there}:/usr/bin:/bin` } });
          if (input) pipeline(input, child.stdin).catch(() => {});
          if (output) child.stdout.pipe(output, { end: false });
          const [errors, [code]] = await Promise.all([text(child.stderr), once(child, "close")]);
          if (code !== 0) throw new Error(`${dialect}: ${errors}`);
        };
        for (const target of ["a new", "an existing"]) {
          await upload(source, there, remote);
          // An existing file is overwritten, so that it keeps its owner.
          const compared = (lines) => (target === "a new" ? lines : lines.replace(/ \d \d{10}$/gm, ""));
          t.equal(
            compared(listing(`${there}/${name}`)),
            compared(expected),
            `to ${target} directory with ${dialect}`,
          );
          await download(`${source}/.`, `${there}/back`, remote);
          t.equal(listing(`${there}/back`), expected, `from ${dialect} to ${target} directory`);
        }
      }

      sh("mkdir imported exported", root);
      if (local === "busybox") return t.rejects(Array.fromAsync(pack(source)), /needs GNU tar or BSD tar/);
      execFileSync(tars.gnu, ["-xf", "-", "--warning=none"], {
        cwd: `${root}/imported`,
        input: Buffer.concat(await Array.fromAsync(pack(source))),
      });
      t.equal(listing(`${root}/imported`), expected, "import");
      await unpack(
        [execFileSync(tars.gnu, ["-cSf", "-", "--format=posix", "."], { cwd: source, env: {} })],
        `${root}/exported`,
        "it",
      );
      t.equal(listing(`${root}/exported`), expected, "export");
    });
