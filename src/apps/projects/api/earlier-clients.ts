/**
 * Recognizes the project rollback of a 0.4.0 client, which sends no version. A 0.5.0 client sends the same request, but asks for a
 * preview first, and keeps a TLS connection open. Other HTTP clients name themselves.
 */
import type { FastifyRequest } from "fastify";

const previewsMax = 1000;

export class RollbackClients {
  /** The users and projects of the previews that no rollback has followed, oldest first. */
  readonly #previews = new Set<string>();

  notePreview(user: string | undefined, project: string): void {
    if (this.#previews.size >= previewsMax) this.#previews.delete(this.#previews.values().next().value!);
    this.#previews.add(`${user} ${project.slice(0, 64)}`);
  }

  /** Forgets the preview that belongs to this rollback. */
  takeRollback({ headers }: FastifyRequest, user: string | undefined, project: string): "0.4.0" | "later" {
    const hadPreview = this.#previews.delete(`${user} ${project.slice(0, 64)}`);
    return hadPreview || headers["user-agent"] || headers.connection !== "close" ? "later" : "0.4.0";
  }
}
