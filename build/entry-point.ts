/**
 * The executable's entry point: a few instructions that run before Node's own, for three jobs that JavaScript would do too late or cannot do.
 *
 * 1. Rename the environment variables of Node and the bundled libraries (src/base/runtime-variables.ts). Node reads most of them
 *    before it runs any script, and has no option to ignore them.
 * 2. Block SIGUSR1, which would otherwise kill the process until Node blocks it.
 * 3. Create one memory file for each native addon (runtime/memory-file.ts). Node has no API for memfd_create(2), and koffi is one of
 *    the addons. The files get descriptors from 3 up, in case the caller closed a standard stream. Errors are ignored.
 *
 * The code is followed by its data:
 *
 *     0  address of Node's entry point    8  signal set    16  name of the memory files    32  prefixes, ended by an empty string
 */
import { open } from "node:fs/promises";
import { hiddenPrefixes } from "../src/base/runtime-variables.ts";
import { segment } from "../src/host/launcher/launcher.ts";
import type { Arch } from "./platform.ts";
import { memoryFileName } from "./runtime/memory-file.ts";

/** The stack holds argc, argv and envp. rdx (x0 on arm64) comes from the dynamic loader and must reach Node's entry point. */
const listings: Readonly<Record<Arch, string>> = {
  x64: `
    4989d7                    mov     r15, rdx
    488b0424                  mov     rax, [rsp]
    4c8d44c410                lea     r8, [rsp+rax*8+16]
    4d8b08          variable: mov     r9, [r8]
    4983c008                  add     r8, 8
    4d85c9                    test    r9, r9
    7424                      jz      signal
    488d3594000000            lea     rsi, [rip+data+32]
    803e00          prefix:   cmp     byte [rsi], 0
    74e8                      je      variable
    4c89cf                    mov     rdi, r9
    ac              compare:  lodsb
    84c0                      test    al, al
    740a                      jz      hide
    ae                        scasb
    74f8                      je      compare
    ac              skip:     lodsb
    84c0                      test    al, al
    75fb                      jnz     skip
    ebe9                      jmp     prefix
    41800920        hide:     or      byte [r9], 0x20
    ebd0                      jmp     variable
    b80e000000      signal:   mov     eax, 14         ; rt_sigprocmask(SIG_BLOCK)
    31ff                      xor     edi, edi
    488d3551000000            lea     rsi, [rip+data+8]
    31d2                      xor     edx, edx
    41ba08000000              mov     r10d, 8
    0f05                      syscall
    bb03000000                mov     ebx, 3          ; one for each addon
    b83f010000      file:     mov     eax, 319        ; memfd_create(MFD_CLOEXEC)
    488d3d3e000000            lea     rdi, [rip+data+16]
    be01000000                mov     esi, 1
    0f05                      syscall
    89c7                      mov     edi, eax
    b848000000                mov     eax, 72         ; fcntl(F_DUPFD_CLOEXEC)
    be06040000                mov     esi, 1030
    ba03000000                mov     edx, 3
    0f05                      syscall
    b803000000                mov     eax, 3          ; close
    0f05                      syscall
    ffcb                      dec     ebx
    75cf                      jnz     file
    4c89fa                    mov     rdx, r15
    ff2500000000              jmp     [rip+data]
  `,
  arm64: `
    f30300aa            mov     x19, x0
    d4050010            adr     x20, data
    e90340f9            ldr     x9, [sp]
    e96f298b            add     x9, sp, x9, lsl 3
    29410091            add     x9, x9, 16
    2a8540f8  variable: ldr     x10, [x9], 8
    2a0200b4            cbz     x10, signal
    8b820091            add     x11, x20, 32
    6d014039  prefix:   ldrb    w13, [x11]
    8dffff34            cbz     w13, variable
    ec030aaa            mov     x12, x10
    6d154038  compare:  ldrb    w13, [x11], 1
    ed000034            cbz     w13, hide
    8e154038            ldrb    w14, [x12], 1
    bf010e6b            cmp     w13, w14
    80ffff54            b.eq    compare
    6d154038  skip:     ldrb    w13, [x11], 1
    edffff35            cbnz    w13, skip
    f6ffff17            b       prefix
    4d014039  hide:     ldrb    w13, [x10]
    ad011b32            orr     w13, w13, 0x20
    4d010039            strb    w13, [x10]
    efffff17            b       variable
    000080d2  signal:   mov     x0, 0
    81220091            add     x1, x20, 8
    020080d2            mov     x2, 0
    030180d2            mov     x3, 8
    e81080d2            mov     x8, 135         ; rt_sigprocmask(SIG_BLOCK)
    010000d4            svc     0
    750080d2            mov     x21, 3          ; one for each addon
    80420091  file:     add     x0, x20, 16
    210080d2            mov     x1, 1
    e82280d2            mov     x8, 279         ; memfd_create(MFD_CLOEXEC)
    010000d4            svc     0
    e90300aa            mov     x9, x0
    c18080d2            mov     x1, 1030
    620080d2            mov     x2, 3
    280380d2            mov     x8, 25          ; fcntl(F_DUPFD_CLOEXEC)
    010000d4            svc     0
    e00309aa            mov     x0, x9
    280780d2            mov     x8, 57          ; close
    010000d4            svc     0
    b50600f1            subs    x21, x21, 1
    61feff54            b.ne    file
    e00313aa            mov     x0, x19
    900240f9            ldr     x16, [x20]
    00021fd6            br      x16
  `,
};

/** Field offsets and values of a 64-bit ELF file (elf(5)). */
const elf = { entry: 24, programHeaders: 32, programHeaderCount: 56, bytes: 64 } as const;
const programHeader = { address: 16, fileBytes: 32, memoryBytes: 40, bytes: 56 } as const;
const PT_PHDR = 6;
/** On Linux. The building machine may use another number. */
const SIGUSR1 = 10;
const readAndExecute = 5;
/** The largest page size of either architecture. */
const pageBytes = 0x10000;

/**
 * Appends the code to the file at `path` as a segment of its own, and makes it the entry point. Run it after postject, which moves the program
 * header table to a place with room for more entries.
 */
export async function installEntryPoint(path: string, arch: Arch): Promise<void> {
  await using file = await open(path, "r+");
  const read = async (at: number, bytes: number): Promise<Buffer> =>
    (await file.read(Buffer.alloc(bytes), 0, bytes, at)).buffer;
  const write = (at: number, bytes: Buffer): Promise<unknown> => file.write(bytes, 0, bytes.length, at);

  const header = await read(0, elf.bytes);
  const count = header.readUInt16LE(elf.programHeaderCount);
  const tableAt = wordAt(header, elf.programHeaders);
  const tableBytes = count * programHeader.bytes;
  const table = await read(tableAt, tableBytes);
  if (
    table.readUInt32LE() !== PT_PHDR ||
    wordAt(table, programHeader.fileBytes) < tableBytes + programHeader.bytes
  )
    throw new Error(`cannot install the entry point in ${path}: its program header table is full`);
  const ends = Array.from({ length: count }, (_, i) => table.subarray(i * programHeader.bytes)).map(
    (entry) => wordAt(entry, programHeader.address) + wordAt(entry, programHeader.memoryBytes),
  );

  const code = entryCode(arch, wordAt(header, elf.entry));
  const offset = roundUp((await file.stat()).size, pageBytes);
  const address = roundUp(Math.max(...ends), pageBytes);
  await write(offset, code);
  await write(tableAt + tableBytes, segment(readAndExecute, offset, address, code.length, code.length));
  header.writeUInt16LE(count + 1, elf.programHeaderCount);
  word(address).copy(header, elf.entry);
  await write(0, header);
}

function entryCode(arch: Arch, nodeEntry: number): Buffer {
  const hex = (listings[arch].match(/^ +[0-9a-f]+/gm) ?? []).join("").replaceAll(" ", "");
  return Buffer.concat([
    Buffer.from(hex, "hex"),
    word(nodeEntry),
    word(1 << (SIGUSR1 - 1)),
    Buffer.from(memoryFileName.padEnd(16, "\0")),
    Buffer.from(`${hiddenPrefixes.join("\0")}\0\0`),
  ]);
}

function wordAt(bytes: Buffer, at: number): number {
  return Number(bytes.readBigUInt64LE(at));
}

function word(value: number): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64LE(BigInt(value));
  return bytes;
}

function roundUp(value: number, step: number): number {
  return Math.ceil(value / step) * step;
}
