/** Recognizes a whole Linux executable by its headers (elf(5)). */
import { UpgradeError } from "./errors.ts";

export type Architecture = "x64" | "arm64";

export interface Executable {
  readonly architecture: Architecture;
  /** Hexadecimal. */
  readonly sha256: string;
  readonly bytes: number;
}

export const executableBytesMax: number = 512 * 1024 * 1024;
/** Enough for the ELF header, and for the program headers. */
export const headBytes = 4096;

const machines: Readonly<Record<number, Architecture>> = { 62: "x64", 183: "arm64" };
const elfHeaderBytes = 64;
const programHeaderBytes = 56;

/** Where the program headers are. In the agent that is far from the start. */
export function tableOffsetOf(head: Buffer): number {
  return head.length < elfHeaderBytes ? 0 : Number(head.readBigUInt64LE(32));
}

/** `head` is the start of a file of `bytes` bytes, `table` has its program headers, and `name` names it in errors. Throws UpgradeError. */
export function architectureOf(
  name: string,
  head: Buffer,
  bytes: number,
  table: Buffer = head.subarray(tableOffsetOf(head)),
): Architecture {
  const invalid = (problem: string): UpgradeError =>
    new UpgradeError("upgrade.invalid", `${name} ${problem}`);
  if (head.toString("latin1", 0, 7) === "!<arch>")
    throw invalid("is a Debian package; pass the executable agent-VERSION-linux-ARCH.gz of the same release");
  if (head.length < elfHeaderBytes || head.toString("latin1", 0, 4) !== "\x7fELF")
    throw invalid("is not a Linux executable; pass dist/agent or a release's agent-VERSION-linux-ARCH.gz");
  const is64BitLittleEndian = head[4] === 2 && head[5] === 1;
  const architecture = machines[head.readUInt16LE(18)];
  if (!is64BitLittleEndian || !architecture) throw invalid("is for an architecture other than x64 and arm64");
  const expected = declaredBytes(head, table);
  if (bytes < expected)
    throw invalid(`is truncated (${bytes} of ${expected} bytes); copy or download it again`);
  return architecture;
}

/** The end of the last segment, or of the section header table. */
function declaredBytes(head: Buffer, table: Buffer): number {
  const tableBytes = head.readUInt16LE(56) * programHeaderBytes;
  const sectionsEnd = Number(head.readBigUInt64LE(40)) + head.readUInt16LE(58) * head.readUInt16LE(60);
  const ends = [tableOffsetOf(head) + tableBytes, sectionsEnd];
  for (let at = 0; at + programHeaderBytes <= Math.min(tableBytes, table.length); at += programHeaderBytes)
    ends.push(Number(table.readBigUInt64LE(at + 8) + table.readBigUInt64LE(at + 32)));
  return Math.max(...ends);
}
