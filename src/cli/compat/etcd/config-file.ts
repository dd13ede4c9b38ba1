/**
 * `--config-file`: YAML whose keys are the names of flags, with two groups for certificates. What it leaves empty keeps its default.
 *
 *     name: h1
 *     initial-cluster: h1=https://10.0.0.1:2380
 *     client-transport-security: { cert-file: h1.crt, key-file: h1.key, trusted-ca-file: ca.crt }
 */
import { readFile } from "node:fs/promises";
import type { Remark } from "../../../agent/run-agent.ts";
import { errnoOf } from "../../../base/errors.ts";
import { decodeTextFile, textProblem, withLineFeeds } from "../../../base/text-file.ts";
import { CliError, failure, unusableFile } from "../../errors.ts";
import { checked } from "../../go-flags.ts";
import { wholeOf } from "../etcdctl/flags.ts";
import type { DocumentedFlag } from "../flag-help.ts";
import { flagNamed } from "./flag-table.ts";
import type { YamlFile, YamlMapping, YamlScalar, YamlValue } from "./yaml-mapping.ts";

export interface FileFlags {
  readonly values: ReadonlyMap<string, string>;
  /** Warnings about the parts of the file that have no effect. etcd ignores them silently. */
  readonly remarks: readonly Remark[];
}

/** What stands before a key of a group to make the flag's name. */
const groups: ReadonlyMap<string, string> = new Map([
  ["client-transport-security", ""],
  ["peer-transport-security", "peer-"],
  ["discovery-config", ""],
  ["socket-options", "socket-"],
]);

/** Keys of the groups for certificates that are called otherwise among the flags. */
const renamed: Readonly<Record<string, string>> = {
  "allowed-cn": "cert-allowed-cn",
  "allowed-hostname": "cert-allowed-hostname",
};

/** Flags of the command line only. */
const notInFiles = ["help", "version", "config-file"];

/** Throws CliError: `cli.file` for a file that cannot be read, else `cli.failed`. */
export async function readConfigFile(path: string): Promise<FileFlags> {
  const bytes = await readFile(path).catch((error) => {
    const problem = `--config-file: cannot read ${path} (${errnoOf(error)}); check the path and its permissions`;
    throw unusableFile(path, problem);
  });
  // Not loaded by the many starts without a file.
  const { readYamlMapping } = await import("./yaml-mapping.ts");
  try {
    const text = withLineFeeds(decodeTextFile(bytes));
    if (text.includes("\0")) throw failure(`the file ${textProblem(text)}`);
    return flagsOf(readYamlMapping(text));
  } catch (error) {
    // A wrong value in the file is no wrong command line: etcd exits with 1.
    throw error instanceof CliError ? failure(`--config-file ${path}: ${error.message}`) : error;
  }
}

function flagsOf({ mapping, repeated, ignoredFrom }: YamlFile): FileFlags {
  const values = new Map<string, string>();
  const unknown: string[] = [];
  const twice = [...repeated];
  for (const { key, name, line, value } of entriesOf(mapping)) {
    const flag = flagNamed(name);
    if (value === null) continue;
    if (flag === undefined || flag.kind === "ignored" || notInFiles.includes(flag.name)) {
      unknown.push(key);
      continue;
    }
    if (values.has(flag.name)) twice.push(key);
    const text = flagText(value, flag, `line ${line}: ${key}`);
    values.set(flag.name, text === "" ? "" : checked(flag, text, `${key} in line ${line}`));
  }
  const remarks: Remark[] = [];
  if (unknown.length > 0)
    remarks.push({
      message: "ignoring unknown keys in the configuration file",
      fields: { keys: unknown },
    });
  if (twice.length > 0)
    remarks.push({
      message: "duplicate keys in the configuration file; only one value of each is used",
      fields: { keys: twice },
    });
  if (ignoredFrom !== null)
    remarks.push({
      message: "only the first YAML document of the configuration file is read",
      fields: { ignoredFromLine: ignoredFrom },
    });
  return { values, remarks };
}

interface Entry {
  /** As written, with its group. */
  readonly key: string;
  /** Of the flag that the key would set. */
  readonly name: string;
  readonly line: number;
  readonly value: YamlValue;
}

/** The keys of the file and of its groups. etcd matches them in any letter case and in sorted order, so of two spellings the lower case wins. */
function entriesOf(mapping: YamlMapping, group: { key: string; before: string } | null = null): Entry[] {
  return [...mapping.keys()].sort().flatMap((key) => {
    const { line, value } = mapping.get(key)!;
    const name = key.toLowerCase();
    if (group) return { key: `${group.key}.${key}`, name: nameInGroup(group.before, name), line, value };
    const before = groups.get(name);
    if (before === undefined || value === null) return { key, name, line, value };
    if (value instanceof Map) return entriesOf(value, { key, before });
    throw failure(`line ${line}: ${key} must hold indented \`key: value\` lines`);
  });
}

function nameInGroup(before: string, key: string): string {
  const name = Object.hasOwn(renamed, key) ? renamed[key] : undefined;
  if (name !== undefined) return `${before || "client-"}${name}`;
  return key.startsWith(before) ? key : before + key;
}

/** The value as it would be written on a command line. */
function flagText(value: YamlValue, flag: DocumentedFlag, where: string): string {
  const texts = [value].flat().map((item) => {
    if (item === null) return "";
    if (!("text" in item)) throw failure(`${where} must be a single value`);
    return scalarText(item, flag);
  });
  const text = texts.join(",");
  const problem = textProblem(text);
  if (problem !== null) throw failure(`${where} ${problem}`);
  return text;
}

/** Booleans and numbers follow YAML 1.1. A duration without a unit is in nanoseconds, the only form that etcd accepts in a file. */
function scalarText({ text, plain }: YamlScalar, { kind }: DocumentedFlag): string {
  if (kind === "switch" && /^(y|yes|on)$/i.test(text)) return "true";
  if (kind === "switch" && /^(n|no|off)$/i.test(text)) return "false";
  if (kind !== "number" && kind !== "count" && kind !== "duration") return text;
  const integer = plain === null ? null : integerOf(plain.replaceAll("_", ""));
  if (integer === null) return text;
  return kind === "duration"
    ? `${(Number(integer) / 1e6).toFixed(6).replace(/\.?0+$/, "")}ms`
    : String(integer);
}

/** An integer in one of Go's notations, or a float without a fraction such as `8e9`. */
function integerOf(text: string): bigint | null {
  const exact = [wholeOf(text, "ParseInt"), wholeOf(text, "ParseUint")].find(({ problem }) => !problem);
  if (exact) return exact.value;
  const isFloat = /^[-+]?(\.\d+|\d+(\.\d*)?)(e[-+]?\d+)?$/i.test(text);
  return isFloat && Number.isInteger(Number(text)) ? BigInt(Number(text)) : null;
}
