import type { ReplicaSettings } from "../../../../../src/apps/spec/model/replica-unit.ts";
import type { ContainerSpec } from "../../../../../src/apps/spec/model/spec.ts";
import type { Volume } from "../../../../../src/apps/spec/model/volumes.ts";

export const settings: ReplicaSettings = {
  service: "web",
  mode: "service",
  container: null,
  health: null,
  cpuMillis: null,
  memoryBytes: null,
  volumes: [],
  publish: [],
  network: "host",
  healthyForMs: 10_000,
  secrets: [],
};

export const container: ContainerSpec = {
  image: "localhost/box",
  entrypoint: null,
  command: null,
  environment: [],
  user: null,
  workingDirectory: null,
  readOnly: false,
  stopGraceMs: 10_000,
};

export const running = { load: "loaded", active: "active", sub: "running" };
export const dead = { load: "loaded", active: "inactive", sub: "dead" };
export const exited = { load: "loaded", active: "active", sub: "exited", exitStatus: 0 };

/** A service manager that outlives agents. */
export class Manager {
  readonly units = new Map();
  starts = 0;
  emit = (_event) => {};
  listen = (listener) => {
    this.emit = listener;
  };
  inventory = async () => [...this.units.values()];
  load = async (name, text, fenced) => this.set(name, { name, text, fenced, launched: false, state: dead });
  start = async (name, order) => {
    this.starts++;
    this.set(name, { order, launched: true, state: running });
  };
  stop = async (name) => this.set(name, { launched: false, state: dead });
  unload = async (name) => void this.units.delete(name);
  close = async () => {};

  set(unit, changes) {
    this.units.set(unit, { ...this.units.get(unit), ...changes });
    this.emit({ type: "state", unit, state: changes.state });
  }
}

/** The record of `db/data` on the machine `here`, with changes. */
export function volumeOf(changes: object = {}): Volume {
  const place = { machine: "here", host: "h1", generation: 0 };
  return {
    owner: "db",
    name: "data",
    ...place,
    instance: 1,
    services: [],
    copies: [],
    task: null,
    hasData: true,
    ...changes,
  };
}
