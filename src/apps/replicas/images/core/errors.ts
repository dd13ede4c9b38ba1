/** Why an image or a part of it is not available. Messages hold no text of a registry or of podman, because viewers read them. */
import { AgentError, errnoOf } from "../../../../base/errors.ts";

export const statusOfImageError = {
  "images.invalid": 400,
  "images.denied": 403,
  "images.missing": 404,
  "images.busy": 429,
  /** The registry wants a login. */
  "images.unauthorized": 424,
  /** The content does not match its digest or its size. */
  "images.corrupt": 502,
  "images.unreachable": 503,
  "images.stalled": 504,
  "images.disk": 507,
} as const;

export type ImageErrorCode = keyof typeof statusOfImageError;

export class ImageError extends AgentError<{ code: ImageErrorCode }> {
  override readonly name = "ImageError";

  constructor(code: ImageErrorCode, message: string) {
    super(message, { code });
  }
}

export function hasCode(error: unknown, ...codes: ImageErrorCode[]): boolean {
  return error instanceof ImageError && codes.includes(error.detail.code);
}

export function diskFull(host: string): ImageError {
  return new ImageError(
    "images.disk",
    `the disk of ${host} is full; free some space, or run agent image prune`,
  );
}

/** Turns an error of the file system into an ImageError, and returns any other as it is. */
export function fromDisk(host: string, error: unknown): unknown {
  const errno = errnoOf(error);
  if (error instanceof AgentError || !(error as { syscall?: string } | null)?.syscall) return error;
  if (errno === "ENOSPC" || errno === "EDQUOT") return diskFull(host);
  return new ImageError("images.disk", `${host} cannot store images (${errno}); check its data directory`);
}
