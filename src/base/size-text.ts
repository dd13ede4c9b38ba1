/** Sizes as text, and back. */

const prefixes = ["", "k", "m", "g", "t"];

/**
 * The bytes in a size such as `512M`, `512MiB` or `1.5GB`; null for other text. A unit with an `i` is a power of 1024. The others are powers
 * of `plainBase`, which is 1024 in systemd, podman and Docker.
 */
export function parseSize(text: string, plainBase: 1000 | 1024 = 1024): number | null {
  const [, count, prefix = "", binary] =
    /^(\d+(?:\.\d+)?) ?(?:([kmgt])(i)?)?b?$/.exec(text.toLowerCase()) ?? [];
  if (count === undefined) return null;
  return Math.round(Number(count) * (binary ? 1024 : plainBase) ** prefixes.indexOf(prefix));
}

const units = ["B", "kB", "MB", "GB", "TB"];

/** As etcd prints it: powers of 1000, one decimal below ten, and halves rounded to even. `20 kB` (20.5), `1.5 MB`. */
export function sizeText(bytes: number): string {
  let power = 0;
  while (power < units.length - 1 && bytes >= 1000 ** (power + 1)) power++;
  const value = Math.floor((bytes / 1000 ** power) * 10 + 0.5) / 10;
  if (power > 0 && value < 10) return `${value.toFixed(1)} ${units[power]}`;
  const whole = Math.floor(value);
  const up = value - whole > 0.5 || (value - whole === 0.5 && whole % 2 === 1);
  return `${up ? whole + 1 : whole} ${units[power]}`;
}

/** Powers of 1024 with at most one decimal: `12 B`, `1.5 MiB`, `2 GiB`. */
export function binarySizeText(bytes: number): string {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return `${Number((bytes / 1024 ** power).toFixed(1))} ${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

/** For disks and memory: `384 MiB`, rounded down, or `2.0 GiB`. */
export function capacityText(bytes: number): string {
  return bytes < 2 ** 30 ? `${Math.floor(bytes / 2 ** 20)} MiB` : `${(bytes / 2 ** 30).toFixed(1)} GiB`;
}
