/** What the store holds of alerts, and its changes (docs/internals/format-alerts.md). */

import {
  assertKnownFormat,
  type RecordKey,
  type Versioned,
} from "../../../../cluster/records/core/record.ts";
import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { labelPattern } from "../../../../cluster/trust/core/project-patterns.ts";
import type { OutageRecord, OutageStep } from "./route-outages.ts";
import type { Change } from "./tracker.ts";
import {
  type AlertFormat,
  type AlertView,
  alertFormats,
  type ClusterProblem,
  type OutageView,
} from "./views.ts";

export const alertsKey: RecordKey<AlertState> = "/_argosy/alerts";

export const alertLimits = {
  targets: 10,
  urlLength: 2048,
  messages: 10,
  problemsPerMessage: 20,
  acknowledged: 500,
} as const;

export interface Target extends Omit<AlertView, "pending"> {
  /** Of the internal secret that holds the URL. */
  readonly secretVersion: number;
}

export interface Message extends Change {
  /** Rises with each message. A repeated delivery has the same one. */
  readonly id: number;
  readonly time: number;
  /** How many further problems did not fit. */
  readonly omitted: { readonly firing: number; readonly resolved: number };
  readonly outages?: readonly OutageView[];
  /** The targets that have not received it yet. */
  readonly to: readonly string[];
}

export interface Acknowledgement {
  readonly id: string;
  /** See Remedy.occurredAt. */
  readonly occurredAt: number;
}

export interface AlertState {
  readonly format: 1;
  readonly targets: readonly Target[];
  /** The problems that have been announced and not resolved. */
  readonly announced: readonly ClusterProblem[];
  /** Oldest first. */
  readonly outbox: readonly Message[];
  readonly lastId: number;
  /** Oldest first, and one for each ID. */
  readonly acknowledged?: readonly Acknowledgement[];
  readonly outages?: OutageRecord;
  /** Outages that have ended and are in no message yet. */
  readonly untold?: readonly OutageView[];
}

export const emptyState: AlertState = { format: 1, targets: [], announced: [], outbox: [], lastId: 0 };

/** Throws ServiceError for a record that this release must leave alone. */
export function stateOf(record: Versioned<AlertState>): AlertState {
  assertKnownFormat(record);
  if (record.revision === 0) return emptyState;
  try {
    const state = record.value!;
    const { format, targets, announced, outbox, lastId } = state;
    const isValid =
      targets.every(({ name, format }) => typeof name === "string" && alertFormats.includes(format)) &&
      announced.every(isProblem) &&
      isOutageRecord(state.outages) &&
      (state.untold ?? []).every(({ message }) => typeof message === "string") &&
      (state.acknowledged ?? []).every(({ id }) => typeof id === "string") &&
      outbox.every(
        ({ to, firing, resolved, omitted }) =>
          omitted && Array.isArray(to) && firing.every(isProblem) && resolved.every(isProblem),
      );
    if (format === 1 && Number.isSafeInteger(lastId) && isValid) return state;
  } catch {
    // Reported below, like any other shape.
  }
  throw conflict(`the alert settings are damaged; run agent del ${alertsKey} and add the alerts again`);
}

function isOutageRecord(record: OutageRecord | undefined): boolean {
  if (record === undefined) return true;
  const { rates, spans, gaps, causes, recordedUntil } = record;
  return (
    [...spans, ...gaps, ...causes].every(({ route }) => typeof route === "string") &&
    [...Object.values(rates).flat(), ...recordedUntil].every(Array.isArray)
  );
}

function isProblem({ id, severity, subject, message, command, since }: ClusterProblem): boolean {
  return (
    [id, severity, subject, message, command].every((text) => typeof text === "string") &&
    Number.isFinite(since)
  );
}

export function secretOf(target: string): `.${string}` {
  return `.alert-${target}`;
}

export function receiversOf({ targets }: AlertState): string[] {
  return targets.flatMap(({ name, format }) => (format === "heartbeat" ? [] : name));
}

export function targetNamed({ targets }: AlertState, name: string): Target {
  const target = targets.find((each) => each.name === name);
  if (target) return target;
  throw new ServiceError("services.not-found", `there is no alert named ${name}; see agent alert list`);
}

/** Returns the name for a new target: the given one, or its format with a number if that is taken. Throws ServiceError. */
export function freeName({ targets }: AlertState, given: string | undefined, format: AlertFormat): string {
  const isTaken = (name: string): boolean => targets.some((target) => target.name === name);
  if (given !== undefined && !new RegExp(`^${labelPattern}$`).test(given))
    throw new ServiceError(
      "services.invalid",
      'the name of an alert has up to 63 lowercase letters, digits, "-" and "_"',
    );
  if (given !== undefined && isTaken(given))
    throw conflict(`the alert ${given} already exists; remove it first, or choose another name`);
  if (targets.length >= alertLimits.targets)
    throw conflict(`there are already ${targets.length} alerts; remove one with agent alert remove NAME`);
  let name: string = given ?? format;
  for (let number = 2; isTaken(name); number++) name = `${format}-${number}`;
  return name;
}

/** A new target is told what the others already know, so that the later resolutions make sense to it. */
export function withTarget(state: AlertState, target: Target, wallMs: number): AlertState {
  freeName(state, target.name, target.format);
  const added = { ...state, targets: [...state.targets, target] };
  if (target.format === "heartbeat" || state.announced.length === 0) return added;
  return withMessage(added, { firing: state.announced, resolved: [] }, [target.name], wallMs);
}

export function withoutTarget(state: AlertState, name: string): AlertState {
  const removed = targetNamed(state, name);
  const rest = { ...state, targets: state.targets.filter((target) => target !== removed) };
  const announced = receiversOf(rest).length > 0 ? state.announced : [];
  return { ...rest, announced, outbox: withoutRecipient(state.outbox, name, () => true) };
}

export function withAcknowledged(state: AlertState, added: readonly Acknowledgement[]): AlertState {
  const others = (state.acknowledged ?? []).filter(({ id }) => !added.some((each) => each.id === id));
  return { ...state, acknowledged: [...others, ...added].slice(-alertLimits.acknowledged) };
}

export function withOutages(state: AlertState, { record, ended }: OutageStep): AlertState {
  const untold = receiversOf(state).length > 0 ? [...(state.untold ?? []), ...ended] : [];
  return { ...state, outages: record, untold: untold.slice(-alertLimits.problemsPerMessage) };
}

/** The message leads with the outages that have ended since the last one and, if it announces a problem, with those that last. */
export function withChange(
  state: AlertState,
  change: Change,
  wallMs: number,
  ongoing: readonly OutageView[] = [],
): AlertState {
  const changed = new Set([...change.firing, ...change.resolved].map(({ id }) => id));
  const announced = [...state.announced.filter(({ id }) => !changed.has(id)), ...change.firing];
  const { untold = [], ...rest } = state;
  const outages = [...untold, ...(change.firing.length > 0 ? ongoing : [])];
  return withMessage({ ...rest, announced }, { ...change, outages }, receiversOf(state), wallMs);
}

/** A full outbox drops its oldest message. */
function withMessage(
  state: AlertState,
  { firing, resolved, outages = [] }: Change & Pick<Message, "outages">,
  to: readonly string[],
  time: number,
): AlertState {
  const max = alertLimits.problemsPerMessage;
  const message: Message = {
    ...{ id: state.lastId + 1, time, to },
    ...(outages.length > 0 && { outages: outages.slice(0, max) }),
    firing: firing.slice(0, max),
    resolved: resolved.slice(0, max),
    omitted: { firing: Math.max(0, firing.length - max), resolved: Math.max(0, resolved.length - max) },
  };
  return { ...state, lastId: message.id, outbox: [...state.outbox, message].slice(-alertLimits.messages) };
}

/** The result of a request. `finished` is the ID of a message that was delivered or given up. */
export interface Attempt {
  readonly target: Pick<Target, "name" | "secretVersion">;
  readonly finished: number | null;
  readonly error: string | null;
  readonly wallMs: number;
}

export function withAttempt(state: AlertState, { target, finished, error, wallMs }: Attempt): AlertState {
  const isSame = ({ name, secretVersion }: Target): boolean =>
    name === target.name && secretVersion === target.secretVersion;
  if (!state.targets.some(isSame)) return state;
  return {
    ...state,
    targets: state.targets.map((each) =>
      isSame(each)
        ? { ...each, lastError: error, lastSentAt: error === null ? wallMs : each.lastSentAt }
        : each,
    ),
    outbox: withoutRecipient(state.outbox, target.name, ({ id }) => id === finished),
  };
}

function withoutRecipient(
  outbox: readonly Message[],
  name: string,
  applies: (message: Message) => boolean,
): Message[] {
  return outbox
    .map((message) =>
      applies(message) ? { ...message, to: message.to.filter((each) => each !== name) } : message,
    )
    .filter(({ to }) => to.length > 0);
}
