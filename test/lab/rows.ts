/** A client that writes numbered rows to PostgreSQL, and the check that the database has every row that it acknowledged. */
import assert from "node:assert/strict";
import { join } from "node:path";
import process from "node:process";
import { diskPath } from "./host-script.ts";
import { type Host, type Spawned, until } from "./hosts.ts";

export const createTable = "CREATE TABLE rows (n bigint PRIMARY KEY)";

/** A Compose file whose one service is PostgreSQL, with further `keys`. Each health check starts podman, so they are rare. */
export const databaseFile = (service: string, source: string, keys = ""): string => `volumes: {data: {}}
services:
  ${service}:
    image: postgres:15
    environment: {POSTGRES_HOST_AUTH_METHOD: trust}
    ports: ["5432:5432"]
    volumes: ["${source}:/var/lib/postgresql/data"]
    stop_grace_period: 2m
    healthcheck: {test: pg_isready -h 127.0.0.1, interval: 30s}
    x-argosy: {HealthyFor: 200ms, DrainFor: 0, Backup: no}
    ${keys}
`;

const logName = "acknowledged";

export class Rows {
  readonly #client: Host;
  #writer: Spawned | undefined;
  #runs = 0;
  /** The number of rows that were acknowledged before the last backup began. */
  #backedUp = 0;
  /** Rows after a backup, which its restore may or may not bring back. */
  readonly #excused = new Set<number>();

  constructor(client: Host) {
    this.#client = client;
    client.write(join(diskPath, logName), "");
  }

  /** Writes through the published port of any of these hosts, unless it is writing already. */
  start(hosts: readonly Host[]): void {
    const program = [process.execPath, join(import.meta.dirname, "rows-client.ts")];
    const words = [...program, `${++this.#runs * 1_000_000}`, ...hosts.map(({ ip }) => ip)];
    this.#writer ??= this.#client.spawn(words, join(this.#client.disk, logName));
  }

  /** Call it before a backup begins. */
  mark(): void {
    this.#backedUp = this.#acknowledged().length;
  }

  async stop(): Promise<void> {
    this.#writer?.kill();
    await this.#writer?.ended();
    this.#writer = undefined;
  }

  /** Stops writing, because the database is about to return to its last backup. */
  async expectRestore(): Promise<void> {
    await this.stop();
    for (const row of this.#acknowledged().slice(this.#backedUp)) this.#excused.add(row);
  }

  async awaitMore(): Promise<void> {
    const before = this.#acknowledged().length;
    await until("the database acknowledges rows", () => this.#acknowledged().length > before + 3);
  }

  /** `inside` runs a shell command in the database's container. Returns the number of rows that had to be there. */
  async check(inside: (command: string) => Promise<string>): Promise<number> {
    const expected = this.#acknowledged().filter((row) => !this.#excused.has(row));
    const output = await inside(
      'pg_amcheck -U postgres --install-missing --heapallindexed postgres >&2 && psql -U postgres -Atc "TABLE rows"',
    );
    const stored = new Set(output.split("\n").map(Number));
    assert.deepEqual(
      expected.filter((row) => !stored.has(row)),
      [],
      "acknowledged rows are missing",
    );
    return expected.length;
  }

  #acknowledged(): number[] {
    return this.#client.read(join(diskPath, logName)).split("\n").slice(0, -1).map(Number);
  }
}
