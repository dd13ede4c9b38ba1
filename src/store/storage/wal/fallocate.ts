/** fallocate(2), which Node lacks, on a thread of the pool. */

/**
 * Reserves disk blocks that read as zeros, and extends the file. False on any failure, including a full disk or a file system without
 * the call: the caller then writes zeros, which reports the error if there is one.
 */
export async function fallocate(descriptor: number, offset: number, length: number): Promise<boolean> {
  const call = await import("../../../host/libc.ts")
    .then(({ libc }) => libc.func("int fallocate(int, int, int64_t, int64_t)"))
    .catch(() => null);
  if (call === null) return false;
  return new Promise((resolve) => {
    call.async(descriptor, 0, offset, length, (error: unknown, result: number) =>
      resolve(!error && result === 0),
    );
  });
}
