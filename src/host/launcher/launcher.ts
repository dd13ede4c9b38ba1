/**
 * The launcher: an executable of a few hundred bytes that carries out a list of system calls which was written for it
 * (launch-program.ts). Between fork and exec a process needs what Node cannot do (groups, limits, its own cgroup, a precise
 * exit status for each step that fails), and what stays behind to wait for it must be small, since every command of every
 * unit has one: this one takes a few pages. It needs no shell and no library, which a container may lack.
 *
 * The program is read from file descriptor 3 to `programAddress`. Its instructions are eleven 64-bit words each:
 *
 *     number  argument 1..6  where to store the result  next if it is positive  next if zero  next if negative
 *
 * Results stored in the arguments of later instructions are how a program keeps a pid or a descriptor.
 */
/** Where instructions and their data lie in memory. */
export const programAddress = 0x611000;
/** The most that a program may take: Linux lets arguments and environment have 2 MB by default. */
export const programBytesMax = 4 * 1024 * 1024;
export const instructionBytes = 11 * 8;

/** The first instruction, which reads the program, lies in the file of the launcher itself; behind it the end, if there is none. */
const firstAddress = 0x610200;
const codeAddress = 0x400100;
const endAddress = firstAddress + instructionBytes;
const scratchAddress = endAddress + instructionBytes;
const fileBytes = (firstAddress & 0xffff) + 2 * instructionBytes;

/** The whole machine code: take the arguments from the instruction, call, store, and choose the next one by the sign of the result. */
const code: Readonly<Record<string, string>> = {
  x64: `
    41bc00026100    mov    r12d, firstAddress
    498b0424        mov    rax, [r12]           <- every instruction begins here
    498b7c2408      mov    rdi, [r12+8]
    498b742410      mov    rsi, [r12+16]
    498b542418      mov    rdx, [r12+24]
    4d8b542420      mov    r10, [r12+32]
    4d8b442428      mov    r8, [r12+40]
    4d8b4c2430      mov    r9, [r12+48]
    0f05            syscall
    498b4c2438      mov    rcx, [r12+56]
    488901          mov    [rcx], rax
    498b5c2440      mov    rbx, [r12+64]
    4885c0          test   rax, rax
    490f445c2448    cmovz  rbx, [r12+72]
    490f485c2450    cmovs  rbx, [r12+80]
    4989dc          mov    r12, rbx
    ebbb            jmp    every
  `,
  arm64: `
    134080d2        movz   x19, firstAddress
    330ca0f2        movk   x19, firstAddress >> 16, lsl 16
    680240f9        ldr    x8, [x19]            <- every instruction begins here
    608640a9        ldp    x0, x1, [x19, 8]
    628e41a9        ldp    x2, x3, [x19, 24]
    649642a9        ldp    x4, x5, [x19, 40]
    010000d4        svc    0
    691e40f9        ldr    x9, [x19, 56]
    200100f9        str    x0, [x9]
    6a2e44a9        ldp    x10, x11, [x19, 64]
    6c2a40f9        ldr    x12, [x19, 80]
    1f0000f1        cmp    x0, 0
    73018a9a        csel   x19, x11, x10, eq
    93b1939a        csel   x19, x12, x19, lt
    f4ffff17        b      every
  `,
};

/** Numbers of the machine in an ELF header (elf(5)). */
const machines: Readonly<Record<string, number>> = { x64: 62, arm64: 183 };

/** Numbers of the system calls in use. */
const numbers = {
  read: { x64: 0, arm64: 63 },
  write: { x64: 1, arm64: 64 },
  close: { x64: 3, arm64: 57 },
  rt_sigaction: { x64: 13, arm64: 134 },
  writev: { x64: 20, arm64: 66 },
  getpid: { x64: 39, arm64: 172 },
  socket: { x64: 41, arm64: 198 },
  connect: { x64: 42, arm64: 203 },
  sendto: { x64: 44, arm64: 206 },
  sendmsg: { x64: 46, arm64: 211 },
  shutdown: { x64: 48, arm64: 210 },
  clone: { x64: 56, arm64: 220 },
  execve: { x64: 59, arm64: 221 },
  wait4: { x64: 61, arm64: 260 },
  kill: { x64: 62, arm64: 129 },
  chdir: { x64: 80, arm64: 49 },
  umask: { x64: 95, arm64: 166 },
  setsid: { x64: 112, arm64: 157 },
  setgroups: { x64: 116, arm64: 159 },
  setresuid: { x64: 117, arm64: 147 },
  setresgid: { x64: 119, arm64: 149 },
  setpriority: { x64: 141, arm64: 140 },
  prctl: { x64: 157, arm64: 167 },
  chroot: { x64: 161, arm64: 51 },
  clock_gettime: { x64: 228, arm64: 113 },
  clock_nanosleep: { x64: 230, arm64: 115 },
  exit_group: { x64: 231, arm64: 94 },
  openat: { x64: 257, arm64: 56 },
  unlinkat: { x64: 263, arm64: 35 },
  readlinkat: { x64: 267, arm64: 78 },
  faccessat: { x64: 269, arm64: 48 },
  dup3: { x64: 292, arm64: 24 },
  pipe2: { x64: 293, arm64: 59 },
  prlimit64: { x64: 302, arm64: 261 },
  unshare: { x64: 272, arm64: 97 },
  mount: { x64: 165, arm64: 40 },
  setns: { x64: 308, arm64: 268 },
  memfd_create: { x64: 319, arm64: 279 },
  renameat2: { x64: 316, arm64: 276 },
  close_range: { x64: 436, arm64: 436 },
} as const;

export type SystemCall = keyof typeof numbers;

export function systemCallNumber(call: SystemCall, machine: string = process.arch): number {
  return numbers[call][machine as "x64" | "arm64"];
}

/**
 * The file of the launcher for a machine; null if there is none for it. With a program inside it is a program of its own, which needs no
 * descriptor 3.
 */
export function launcherFile(machine: string = process.arch, inside: Buffer | null = null): Buffer | null {
  const hex = code[machine]
    ?.match(/^\s*[0-9a-f]+(?= )/gm)
    ?.join("")
    .replace(/\s/g, "");
  if (hex === undefined) return null;
  const bytes = inside ? (programAddress & 0xffff) + inside.length : fileBytes;
  const file = Buffer.alloc(bytes);
  inside?.copy(file, programAddress & 0xffff);
  elfHeader(machines[machine]!).copy(file);
  // Addresses and offsets are equal modulo 64 KiB, the largest page that either machine has.
  segment(5, 0, codeAddress & ~0xffff, firstAddress & 0xffff, firstAddress & 0xffff).copy(file, 64);
  const dataBytes = programAddress - firstAddress + programBytesMax;
  const kept = bytes - (firstAddress & 0xffff);
  segment(6, firstAddress & 0xffff, firstAddress, kept, dataBytes).copy(file, 120);
  file.write(hex, codeAddress & 0xffff, "hex");
  const read = [
    // Something that always succeeds, if there is nothing to read.
    systemCallNumber(inside ? "getpid" : "read", machine),
    3,
    programAddress,
    programBytesMax,
    0,
    0,
    0,
    scratchAddress,
  ];
  const end = [systemCallNumber("exit_group", machine), 0, 0, 0, 0, 0, 0, scratchAddress];
  const words = [...read, programAddress, endAddress, endAddress, ...end, endAddress, endAddress, endAddress];
  for (const [i, word] of words.entries())
    file.writeBigUInt64LE(BigInt(word), (firstAddress & 0xffff) + i * 8);
  return file;
}

function elfHeader(machine: number): Buffer {
  const header = Buffer.alloc(64);
  // 64 bits, little-endian, version 1; an executable with two segments and no sections.
  header.write("7f454c46020101", "hex");
  header.writeUInt16LE(2, 16);
  header.writeUInt16LE(machine, 18);
  header.writeUInt32LE(1, 20);
  header.writeBigUInt64LE(BigInt(codeAddress), 24);
  header.writeBigUInt64LE(64n, 32);
  header.writeUInt16LE(64, 52);
  header.writeUInt16LE(56, 54);
  header.writeUInt16LE(2, 56);
  return header;
}

/** The program header of a loadable segment. Flags: 4 readable, 2 writable, 1 executable. */
export function segment(
  flags: number,
  offset: number,
  address: number,
  fileBytes: number,
  bytes: number,
): Buffer {
  const header = Buffer.alloc(56);
  header.writeUInt32LE(1, 0);
  header.writeUInt32LE(flags, 4);
  [offset, address, address, fileBytes, bytes, 0x10000].forEach((word, i) => {
    header.writeBigUInt64LE(BigInt(word), 8 + i * 8);
  });
  return header;
}
