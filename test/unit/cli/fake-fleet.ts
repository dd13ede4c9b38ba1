/**
 * A fleet API on a map (fleet.md 1): a unit gets where it is wanted a few questions later, as on a cluster that takes its
 * time. What its machine reports can be planned per unit, and so can never being placed.
 */
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import type { FleetUnit } from "../../../src/cli/fleet-api.ts";
import type { UnitOption } from "../../../src/units/core/unit-file.ts";

interface Held {
  desired: string;
  current: string;
  options: readonly UnitOption[];
  /** Questions until `current` follows. */
  lag: number;
}

const machine = "0123456789abcdef0123456789abcdef";

export class FakeFleet implements AsyncDisposable {
  readonly units: Map<string, Held> = new Map();
  /** `PUT name {...}` for each request that changes something. */
  readonly changes: string[] = [];
  /** Active and sub state that a launched unit's machine reports; `active running` if not planned. */
  readonly reports: Map<string, readonly [active: string, sub: string]> = new Map();
  /** Units that no machine takes. */
  readonly homeless: Set<string> = new Set();
  /** Of which units somebody has asked why they are where they are. */
  readonly explained: Set<string> = new Set();
  /** Units that are stuck on their machine, and the load state that its service manager gives as the reason. */
  readonly stuck: Map<string, string> = new Map();
  /** Of which units somebody has asked what their machines report. */
  readonly inspected: Set<string> = new Set();
  /** After each change it is away for so many questions. */
  absences = 0;
  #away = 0;
  /** What the machine says its address is. */
  address = "10.0.0.1";
  /** The machines of `agent status`. */
  readonly named: object[] = [{ id: machine, name: "h1", ip: this.address }];
  /** Who has asked: the Authorization headers. */
  readonly askers: Set<string | undefined> = new Set();
  readonly #server = createServer((request, response) => void this.#answer(request, response));

  static async start(): Promise<FakeFleet> {
    const fleet = new FakeFleet();
    await new Promise<void>((resolve) => fleet.#server.listen(0, "127.0.0.1", resolve));
    return fleet;
  }

  get endpoint(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.closeAllConnections();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  add(name: string, desired: string, options: readonly UnitOption[]): void {
    this.units.set(name, { desired, current: desired, options, lag: 0 });
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    this.askers.add(request.headers.authorization);
    if (this.#away > 0) {
      this.#away--;
      // Half of them meet nobody, half an agent without a leader.
      if (this.#away % 2 === 0) response.destroy();
      else response.writeHead(503).end("{}");
      return;
    }
    const url = new URL(request.url!, "http://fleet");
    const [, , , kind, encoded] = url.pathname.split("/");
    const name = decodeURIComponent(encoded ?? "");
    const reply = (status: number, body?: object) => {
      response.writeHead(status, { "content-type": "application/json" });
      response.end(body === undefined ? undefined : JSON.stringify(body));
    };
    const refuse = (code: number, message: string) => reply(code, { error: { code, message } });
    if (kind === "units" && url.pathname.endsWith("/explain")) {
      this.explained.add(name);
      return reply(200, {
        unit: name,
        desiredState: "launched",
        machineId: null,
        reason: "no eligible machine",
        machines: [{ id: machine, name: "h1", units: 3, obstacle: "it lacks disk=ssd" }],
      });
    }
    if (kind === "machines" && request.method === "PATCH") {
      this.changes.push(`PATCH machines ${await text(request)}`);
      return reply(204);
    }
    if (request.url?.endsWith("/replicas") || ["problems", "projects"].includes(kind))
      return refuse(404, "not found");
    if (kind === "machines")
      return reply(200, {
        machines: [{ id: machine, primaryIP: this.address, metadata: { zone: "b", disk: "ssd" } }],
      });
    if (kind === "status") return reply(200, { machines: this.named });
    if (kind === "state") return reply(200, { states: this.#states(url.searchParams.get("unitName")) });
    if (!name) return reply(200, this.#page(url.searchParams.get("nextPageToken")));
    const held = this.units.get(name);
    if (request.method === "GET")
      return held ? reply(200, this.#unit(name, held)) : refuse(404, "unit does not exist");
    const body = await text(request);
    this.changes.push(`${request.method} ${name}${body ? ` ${body}` : ""}`);
    this.#away = this.absences;
    if (request.method === "DELETE")
      return this.units.delete(name) ? reply(204) : refuse(404, "unit does not exist");
    const { options, desiredState } = JSON.parse(body) as { options?: UnitOption[]; desiredState?: string };
    if (!held && !options) return refuse(409, "unit does not exist and options field empty");
    const current = held?.current ?? "inactive";
    this.units.set(name, {
      desired: desiredState ?? "inactive",
      current,
      options: options ?? held!.options,
      lag: 2,
    });
    return reply(options ? 201 : 204);
  }

  #unit(name: string, held: Held): FleetUnit {
    if (this.stuck.has(name)) held.current = "loaded";
    else if (held.current !== held.desired && !this.homeless.has(name) && held.lag-- <= 0)
      held.current = held.desired;
    const global = held.options.some((option) => option.name === "Global");
    const common = { name, desiredState: held.desired, options: held.options };
    if (global) return common;
    return {
      ...common,
      currentState: held.current,
      ...(held.current === "inactive" ? {} : { machineID: machine }),
    };
  }

  #states(only: string | null): object[] {
    if (only !== null) this.inspected.add(only);
    return [...this.units]
      .filter(
        ([name, { current }]) =>
          (current === "launched" || this.stuck.has(name)) && (only === null || name === only),
      )
      .map(([name]) => {
        const [active, sub] = this.reports.get(name) ?? ["active", "running"];
        const load = this.stuck.get(name) ?? "loaded";
        const state = { systemdLoadState: load, systemdActiveState: active, systemdSubState: sub };
        return { name, machineID: machine, ...state };
      });
  }

  /** Pages of two, so that following them is tested. */
  #page(token: string | null): object {
    const start = Number(token ?? 0);
    const all = [...this.units]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([name, held]) => this.#unit(name, held));
    const units = all.slice(start, start + 2);
    return units.length === 2 ? { units, nextPageToken: String(start + 2) } : { units };
  }
}
