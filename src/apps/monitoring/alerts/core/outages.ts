/** Since when each service has had no healthy replica. */

export class OutageLog {
  /** Null while the service is up. */
  readonly #since = new Map<string, number | null>();

  up(service: string): void {
    this.#since.set(service, null);
  }

  /** Returns the start of the outage. `estimate` stands in for one that began under an earlier leader. */
  down(service: string, wallMs: number, estimate: number): number {
    const since = this.#since.has(service)
      ? (this.#since.get(service) ?? wallMs)
      : Math.min(estimate, wallMs);
    this.#since.set(service, since);
    return since;
  }

  /** A change of the endpoints dates an outage between two observations. */
  endpointsChanged(service: string, hasReplicas: boolean, wallMs: number): void {
    if (hasReplicas) this.up(service);
    else if (this.#since.has(service)) this.down(service, wallMs, wallMs);
  }

  keepOnly(services: Pick<ReadonlySet<string>, "has">): void {
    for (const service of this.#since.keys()) if (!services.has(service)) this.#since.delete(service);
  }
}
