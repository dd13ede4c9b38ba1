/** Volumes: the list, and one volume with its backups. */
import type { JSX } from "preact";
import type { BackupStatus } from "../../apps/data/backup/core/views.ts";
import type { StandbyView, VolumeView } from "../../apps/data/volumes/core/views.ts";
import { lossText } from "../../apps/spec/model/volumes.ts";
import { call } from "../api.ts";
import { type Cluster, linkTo } from "../cluster.ts";
import {
  Badge,
  Card,
  Empty,
  Facts,
  Loaded,
  Name,
  NameLink,
  Notices,
  Page,
  UnknownCard,
} from "../components/layout.tsx";
import { Table } from "../components/table.tsx";
import { type Live, usePoll } from "../live.ts";
import { type State, type Tone, worstFirst } from "../model/states.ts";
import { ago, duration, firstOf, serverText, visible } from "../model/text.ts";
import { BackupSettings, BackupState, Backups, useBackupStatus } from "./backups.tsx";
import { sizeText } from "./usage.tsx";

const tones: Readonly<Record<VolumeView["state"], Tone>> = {
  "in use": "good",
  unused: "idle",
  busy: "busy",
  unavailable: "bad",
};

function volumeState({ state, problems }: VolumeView): State {
  return { label: state, tone: problems.length > 0 && state !== "unavailable" ? "warn" : tones[state] };
}

function useVolumes(): Live<readonly VolumeView[]> {
  return usePoll(
    "volumes",
    2000,
    async (signal) => (await call("GET /argosy/v1/volumes", { signal })).volumes,
  );
}

export function Volumes(): JSX.Element {
  const volumes = useVolumes();
  const backups = useBackupStatus();
  return (
    <Page title="Volumes">
      <div class="card">
        <Loaded live={volumes}>
          {(list) => <VolumeTable volumes={list} backups={backups.data} hasFilter />}
        </Loaded>
      </div>
      <BackupSettings live={backups} />
    </Page>
  );
}

/** Renders nothing if no volume is included. */
export function VolumesOf({ includes }: { includes: (volume: VolumeView) => boolean }): JSX.Element | null {
  const live = useVolumes();
  const volumes = live.data?.filter(includes) ?? [];
  const backups = useBackupStatus(volumes.length > 0);
  if (volumes.length === 0) return <UnknownCard title="Volumes" live={live} />;
  return (
    <Card title="Volumes">
      <VolumeTable volumes={volumes} backups={backups.data} />
    </Card>
  );
}

function VolumeTable({
  volumes,
  backups,
  hasFilter,
}: {
  volumes: readonly VolumeView[];
  backups: BackupStatus | undefined;
  hasFilter?: boolean;
}): JSX.Element {
  return (
    <Table
      label="volumes"
      rows={worstFirst(volumes, volumeState)}
      keyOf={({ id }) => id}
      textOf={
        hasFilter && (({ id, host, state, services }) => `${id} ${host} ${state} ${services.join(" ")}`)
      }
      empty={<Empty title="No volumes yet">A volume is created with the first replica that mounts it.</Empty>}
      columns={[
        {
          title: "Volume",
          cell: ({ id }) => <NameLink href={linkTo("volumes", id)} text={id} />,
          note: ({ problems }) => firstOf(problems),
        },
        { title: "State", cell: (volume) => <Badge {...volumeState(volume)} /> },
        {
          title: "Host",
          cell: ({ host }) => <Name text={host} />,
          note: ({ standby }) => standby?.host && `standby on ${standby.host}: ${standby.state}`,
        },
        {
          title: "Size",
          cell: ({ sizeBytes }) => sizeBytes !== null && sizeText(sizeBytes),
        },
        { title: "Last backup", cell: (volume) => <BackupState volume={volume} status={backups} /> },
      ]}
    />
  );
}

export function Volume({ id, mayOperate }: Cluster & { id: string }): JSX.Element {
  const volumes = useVolumes();
  const backups = useBackupStatus();
  const volume = volumes.data?.find((each) => each.id === id);
  const backupProblem = backups.data?.subjects.find((subject) => subject.id === id)?.problem;
  return (
    <Page title={id} parent={["Volumes", linkTo("volumes")]} state={volume && volumeState(volume)}>
      <Loaded live={volumes}>
        {() =>
          volume ? (
            <>
              <Notices texts={[...volume.problems, ...(backupProblem ? [backupProblem] : [])]} />
              <Facts
                facts={[
                  ["Used by", volume.services.join(", ") || "no service"],
                  ["Sharing", volume.sharing ?? null],
                  ["Slot", volume.slot],
                  ["Host", visible(volume.host)],
                  ["Size", volume.sizeBytes === null ? null : sizeText(volume.sizeBytes)],
                  ["Last backup", <BackupState key="state" volume={volume} status={backups.data} />],
                  ["Task", volume.task && `${volume.task.kind}, ${volume.task.phase}`],
                ]}
              />
              {volume.standby && <Standby {...volume.standby} />}
              <Loaded live={backups}>{(status) => <Backups {...{ volume, status, mayOperate }} />}</Loaded>
              <Card title="Directories">
                <ul class="feed">
                  <li>
                    <span class="mono">
                      <Name text={`${volume.host}:${volume.path}`} />
                    </span>
                  </li>
                  {volume.copies.map(({ id, host, cause, keptAt }) => (
                    <li key={id}>
                      <span>{visible(`Copy ${id} on ${host}: ${cause}`)}</span>
                      <time class="muted">{ago(keptAt, Date.now())}</time>
                    </li>
                  ))}
                </ul>
              </Card>
            </>
          ) : (
            <Empty title="The cluster has no such volume" />
          )
        }
      </Loaded>
    </Page>
  );
}

function Standby({ host, state, ageMs, failover, snapshots, lastFailover }: StandbyView): JSX.Element {
  return (
    <Card title="Standby" actions={<Badge label={state} tone={state === "current" ? "good" : "warn"} />}>
      <Facts
        facts={[
          ["Host", visible(host ?? "none")],
          ["Behind by", ageMs === null ? "unknown" : duration(ageMs)],
          ["Failover", failover],
          ["Snapshots", snapshots.length],
          ["Last failover", lastFailover && serverText(lossText(lastFailover))],
        ]}
      />
    </Card>
  );
}
