/** The unit that runs HAProxy, and the command that checks a configuration with the same program. */

import { protectedOomScore } from "../../../../base/oom-score.ts";
import { argument } from "../../../replicas/driver/core/quoting.ts";
import { handoverUnit, ingressUnit } from "../../../spec/model/ingress.ts";
import { proxyFiles } from "./names.ts";

/** Also its group. Neither Debian nor systemd assigns this ID (https://systemd.io/UIDS-GIDS/), so it needs no account. */
export const proxyUid = 65_521;

/** Two for each connection. */
export const openFilesMax = 131_072;

export type ProxyProgram =
  | { readonly type: "host"; readonly path: string; readonly setpriv: string }
  | {
      readonly type: "image";
      readonly image: string;
      /** What podman calls it. Earlier releases did not save this. */
      readonly localName?: string;
      /** Of the last `agent image refresh` that it has followed. */
      readonly refreshedAt?: number;
      readonly podman: string;
      readonly cgroups: "split" | "disabled";
    };

export type ImageProgram = Extract<ProxyProgram, { type: "image" }>;
export type ProxyUnitName = typeof ingressUnit | typeof handoverUnit;

export interface UnitOptions {
  readonly name?: ProxyUnitName;
  /** `taking-over` gets its sockets from the running HAProxy. `stopping` must not run HAProxy again once it has exited. */
  readonly phase?: "taking-over" | "stopping";
  readonly directory: string;
  readonly openFiles: number;
}

export function containerOf(name: ProxyUnitName): string {
  return name.replace(".service", "");
}

export function otherUnit(name: ProxyUnitName): ProxyUnitName {
  return name === ingressUnit ? handoverUnit : ingressUnit;
}

/** systemd's User= needs an account, and the embedded supervisor has no ambient capabilities, so setpriv drops the privileges. */
function command(program: ProxyProgram, directory: string, podmanFlags: readonly string[]): string[] {
  if (program.type === "host")
    return [
      ...[program.setpriv, `--reuid=${proxyUid}`, `--regid=${proxyUid}`, "--clear-groups", "--no-new-privs"],
      ...["inh-caps", "ambient-caps", "bounding-set"].map((set) => `--${set}=-all,+net_bind_service`),
      program.path,
    ];
  return [
    ...[program.podman, "run", "--rm", "--pull=never", "--log-driver=none", "--network=host", "--read-only"],
    ...["--userns=host", `--user=${proxyUid}:${proxyUid}`, "--cap-drop=all", "--cap-add=NET_BIND_SERVICE"],
    // HAProxy sets no_new_privs itself. If podman did, AppArmor could deny its signals (../../../replicas/driver/host/apparmor.ts).
    ...["--image-volume=ignore", "--http-proxy=false", "--no-healthcheck"],
    ...[`--volume=${directory}:${directory}:ro,z`, "--workdir=/", "--entrypoint=haproxy"],
    ...podmanFlags,
    program.localName ?? program.image,
  ];
}

export function checkCommand(program: ProxyProgram, directory: string, config: string): string[] {
  const flags = program.type === "image" && program.cgroups === "disabled" ? ["--cgroups=disabled"] : [];
  // HAProxy must be able to enter its working directory, and the agent's is private.
  const inRoot = ["/bin/sh", "-c", 'cd / && exec "$@"', "sh"];
  // Without -n, HAProxy derives its connection limit from the file limit of this command.
  return [...inRoot, ...command(program, directory, flags), "-c", "-n", "100", "-f", config];
}

export function renderUnit(
  program: ProxyProgram,
  { name = ingressUnit, phase, directory, openFiles }: UnitOptions,
): string {
  const container = containerOf(name);
  const line = (words: readonly string[]): string => words.map(argument).join(" ");
  const sockets = `${directory}/${proxyFiles.sockets}`;
  const isImage = program.type === "image";
  const flags = [
    ...[`--name=${container}`, "--replace", "--stop-signal=TERM", "--sdnotify=ignore"],
    // A --ulimit would replace all of the host's default limits for containers.
    `--volume=${sockets}:${sockets}:rw,z`,
    ...(isImage ? [`--cgroups=${program.cgroups}`] : []),
  ];
  const start = [
    ...command(program, directory, flags),
    ...["-W", "-db", "-f", `${directory}/${proxyFiles.config}`],
    ...["-S", `${directory}/${proxyFiles.masterSocket},mode,600`],
    ...(phase === "taking-over" ? ["-x", `${directory}/${proxyFiles.workerSocket}`] : []),
  ];
  return [
    "[Unit]",
    "Description=Argosy ingress (HAProxy)",
    "StartLimitIntervalSec=0",
    "[Service]",
    ...(phase === "stopping" ? ["ExecStart=/bin/true"] : [`ExecStart=${line(start)}`, "Restart=always"]),
    "RestartSec=250ms",
    "TimeoutStopSec=10",
    "SuccessExitStatus=143",
    `LimitNOFILE=${openFiles}`,
    `OOMScoreAdjust=${protectedOomScore}`,
    // A core dump would contain the keys.
    "LimitCORE=0",
    ...(isImage ? [`ExecStopPost=-${line([program.podman, "rm", "--force", "--ignore", container])}`] : []),
    ...(isImage && program.cgroups === "split" ? ["Delegate=yes"] : []),
    "",
  ].join("\n");
}
