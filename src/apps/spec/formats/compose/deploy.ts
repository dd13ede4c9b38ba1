/** The keys `deploy` and `restart` of a Compose service. */
import { defaultRollout, serviceLimits } from "../../model/spec.ts";
import { architectureOf, readLabel, readPidsLimit, readReservedMemory } from "../container-options.ts";
import { deployKeys } from "../deploy-keys.ts";
import type { Draft, SpecWriter } from "../draft.ts";
import { reject } from "../problems.ts";
import {
  choice,
  cpuLimit,
  cpuMillis,
  duration,
  expected,
  type KeyReader,
  memoryLimit,
  sets,
  wholeNumber,
} from "../values.ts";
import type { ComposeValue, ValueReader } from "./value.ts";

/** An empty value, as from a variable that is not set, leaves the default. */
export function scalarReader(draft: Draft, read: KeyReader): ValueReader {
  return (value) => value.text() === "" || read(value.text(), draft.at(value.origin));
}

/** Reads a single value, each item of a list, or each entry of a mapping as NAME=VALUE. */
export function listReader(draft: Draft, read: KeyReader): ValueReader {
  return (list) =>
    list.eachPair(
      (name, value, item) =>
        name === "" || read(value === undefined ? name : `${name}=${value}`, draft.at(item.origin)),
    );
}

export function readDeploy(deploy: ComposeValue, draft: Draft): void {
  const scalar = (read: KeyReader): ValueReader => scalarReader(draft, read);
  const mapping =
    (readers: Record<string, ValueReader>): ValueReader =>
    (value) =>
      value.readKeys(readers);
  deploy.readKeys({
    replicas: scalar(sets("replicas", wholeNumber)),
    mode: scalar(readMode),
    labels: listReader(draft, readLabel),
    endpoint_mode: scalar((text, spec) =>
      spec.set("resolvesToReplicas", choice("vip", "dnsrr")(text) === "dnsrr"),
    ),
    resources: mapping({
      limits: mapping({ cpus: scalar(cpuLimit), memory: scalar(memoryLimit), pids: scalar(readPidsLimit) }),
      reservations: mapping({
        cpus: scalar((text, spec) => cpuMillis(text) === 0 || spec.set("reservedCpuMillis", cpuMillis(text))),
        memory: scalar(readReservedMemory),
      }),
    }),
    placement: mapping({
      constraints: (list) => list.eachItem(scalar(readConstraint)),
      preferences: (list) => list.eachItem(mapping({ spread: scalar(readSpread) })),
      max_replicas_per_node: scalar(readReplicasPerHost),
    }),
    update_config: mapping({
      // 0 means all at once.
      parallelism: scalar(sets("rollout.parallelism", (text) => wholeNumber(text) || serviceLimits.replicas)),
      order: scalar(deployKeys.Order!),
      failure_action: scalar((text, spec) =>
        text === "continue"
          ? reject("a failed rollout never continues; use rollback or pause")
          : deployKeys.OnFailure!(text, spec),
      ),
      monitor: scalar(deployKeys.HealthyFor!),
      delay: scalar(readDelay),
    }),
    // See readRestart.
    restart_policy: () => {},
  });
}

/** The next replica is replaced when this one has been healthy for long enough. */
function readDelay(text: string, spec: SpecWriter): void {
  if (duration(text) <= Number(spec.draft.get("rollout.healthyForMs") ?? defaultRollout.healthyForMs)) return;
  spec.draft.unset("rollout.healthyForMs");
  spec.set("rollout.healthyForMs", duration(text));
}

function readMode(text: string, spec: SpecWriter): void {
  const mode = choice("replicated", "global", "replicated-job")(text);
  if (mode === "global" && spec.draft.get("replicas") === 1) spec.draft.unset("replicas");
  if (mode === "global") spec.set("replicas", "all");
  if (mode === "replicated-job") spec.set("mode", "job");
}

function readConstraint(text: string, spec: SpecWriter): void {
  const [, key = "", operator, value = ""] = /^([\w./-]+) *([=!])= *([^\s="]+)$/.exec(text.trim()) ?? [];
  const is = operator === "!" ? "!=" : "=";
  const fleet = (name: string, value: string): void =>
    spec.addOnce("unit", { section: "X-Fleet", name, value });
  const label = /^(?:node|engine)\.labels\.(.+)/.exec(key)?.[1];
  // Compose requires all constraints to hold, but MachineMetadata= accepts any one of the values of a key.
  if (
    is === "=" &&
    spec.draft.list<{ value: string }>("unit").some((option) => option.value.startsWith(`${label}=`))
  )
    reject(`the label ${label} is constrained twice`);
  if (label) fleet("MachineMetadata", label + is + value);
  else if (key === "node.id" && is === "=") fleet("MachineID", value);
  else if (key === "node.id")
    spec.addOnce(
      "constraints",
      `machine!=${value.length === 32 ? value : expected("a whole machine ID", value)}`,
    );
  else if (key === "node.hostname") spec.addOnce("constraints", `host${is}${value.toLowerCase()}`);
  else if (key === "node.role")
    spec.addOnce(
      "constraints",
      `role${is}${choice("manager", "worker")(value.toLowerCase()).replace("manager", "server")}`,
    );
  else if (key === "node.platform.arch") spec.addOnce("constraints", `arch${is}${architectureOf(value)}`);
  else if (key !== "node.platform.os")
    expected(
      "node.id, node.hostname, node.role, node.platform.* or node.labels.KEY, then == or !=, and a value",
      text,
    );
  else if ((value.toLowerCase() === "linux") !== (is === "="))
    reject("all hosts run Linux; remove the service");
}

/** Replicas are always spread over hosts. */
function readSpread(text: string, spec: SpecWriter): void {
  if (!/^node\.(id|hostname)$/.test(text))
    spec.set(
      "spread",
      /^(?:node|engine)\.labels\.(.+)$/.exec(text)?.[1] ?? expected("node.labels.KEY", text),
    );
}

function readReplicasPerHost(text: string, spec: SpecWriter): void {
  if (wholeNumber(text) > 0) spec.set("replicasPerHost", wholeNumber(text));
}

/** Call it last: the meaning depends on the mode. `deploy.restart_policy` takes precedence over `restart`. */
export function readRestart(service: ComposeValue, draft: Draft, isAwaited: boolean): void {
  const [restart, deploy] = ["restart", "deploy"].map((key) => service.entries().get(key));
  const written = deploy?.kind === "mapping" ? deploy.entries().get("restart_policy") : undefined;
  (written ?? restart ?? service).attempt(({ origin }) => {
    const { condition, delay, max_attempts } = written?.fields("condition", "delay", "max_attempts") ?? {};
    const [name = "", retries = max_attempts?.text()] = (
      written ? (condition?.text() ?? "any") : restart?.kind === "text" ? restart.text() : ""
    ).split(":");
    const policy =
      name &&
      choice(
        "no",
        "always",
        "on-failure",
        "unless-stopped",
      )(name.replace(/^(none|false)$/, "no").replace(/^any$/, "always"));
    const spec = draft.at(origin);
    const option = (name: string, value: string): void =>
      spec.add("unit", { section: "Service", name, value });
    if (draft.get("mode") === "job") {
      if (retries !== undefined || policy === "on-failure") spec.set("retries", wholeNumber(retries ?? "10"));
      else if (policy && policy !== "no" && !isAwaited)
        expected('"no" or on-failure:RETRIES for a job', policy);
      return;
    }
    if (policy === "no" || policy === "on-failure") option("Restart", policy);
    if (delay) option("RestartSec", `${duration(delay.text())}ms`);
    if (retries !== undefined && wholeNumber(retries) > 0)
      spec.warn("a replica that keeps failing is restarted with a growing delay, without a limit");
    const mayEnd = policy === "no" || policy === "on-failure" || policy === "";
    if (mayEnd && !draft.get("publish") && !draft.get("routes") && !draft.get("health.probe"))
      spec.set("mayComplete", true);
  });
}
