/** The backup settings, and the backups of a volume. */
import type { JSX } from "preact";
import type { BackupStatus, JobView, SubjectStatus } from "../../apps/data/backup/core/views.ts";
import type { VolumeView } from "../../apps/data/volumes/core/views.ts";
import { localTimeText } from "../../base/duration.ts";
import { call } from "../api.ts";
import { Badge, Card, Empty, Facts, Hint, Loaded, Name, Notices } from "../components/layout.tsx";
import { Table } from "../components/table.tsx";
import { type Live, usePoll, useRoute } from "../live.ts";
import type { Tone } from "../model/states.ts";
import { ago, duration, visible } from "../model/text.ts";

const tones: Partial<Record<SubjectStatus["state"], Tone>> = {
  failed: "bad",
  damaged: "bad",
  missing: "bad",
  overdue: "warn",
  off: "idle",
};

export function useBackupStatus(isWanted = true): Live<BackupStatus> {
  return useRoute(isWanted ? "GET /argosy/v1/backup" : null, 5000);
}

export function BackupState({
  volume: { id, lastBackupAt },
  status,
}: {
  volume: VolumeView;
  status: BackupStatus | undefined;
}): JSX.Element {
  const label = status?.subjects.find((subject) => subject.id === id)?.state;
  const tone = label && tones[label];
  return (
    <>
      <span class="amount">{lastBackupAt === null ? "never" : ago(lastBackupAt, Date.now())}</span>{" "}
      {tone && <Badge label={label} tone={tone} />}
    </>
  );
}

function NotSetUp({ risk }: { risk: string }): JSX.Element {
  return (
    <Empty title="Backups are not set up">
      {risk} Run <code>agent backup setup REPOSITORY</code>.
    </Empty>
  );
}

function riskOf({ host, standby }: VolumeView): string {
  return standby?.host && standby.state === "current"
    ? visible(`Its standby on ${standby.host} covers the loss of ${host}, but not that of both.`)
    : visible(`If ${host} is lost, so are the writes that only it has.`);
}

export function BackupSettings({ live }: { live: Live<BackupStatus> }): JSX.Element {
  return (
    <Card title="Backups">
      <Loaded live={live}>
        {({ repository, schedule, nextRunAt, verifiedAt, keep, problems }) =>
          repository === null ? (
            <NotSetUp risk="A volume without a standby is lost with its host." />
          ) : (
            <>
              <Notices texts={problems} />
              <Facts
                facts={[
                  ["Repository", <Name key="name" text={repository} />],
                  ["Schedule", visible(schedule ?? "disabled")],
                  ["Next run", nextRunAt && `in ${duration(nextRunAt - Date.now())}`],
                  ["Last verified", verifiedAt ? ago(verifiedAt, Date.now()) : "never"],
                  [
                    "Kept",
                    keep &&
                      Object.entries(keep)
                        .flatMap(([rule, kept]) => (kept ? `${kept} ${rule}` : []))
                        .join(", "),
                  ],
                ]}
              />
            </>
          )
        }
      </Loaded>
    </Card>
  );
}

export function Backups({
  volume,
  status,
  mayOperate,
}: {
  volume: VolumeView;
  status: BackupStatus;
  mayOperate: boolean;
}): JSX.Element {
  return (
    <Card title="Backups">
      {status.repository === null ? (
        <NotSetUp risk={riskOf(volume)} />
      ) : mayOperate ? (
        <BackupList {...volume} />
      ) : (
        <Hint title="Your role may not list backups">
          That opens the repository, and needs the operator or admin role.
        </Hint>
      )}
    </Card>
  );
}

/** Listing runs restic against the repository, so it is repeated only after a new backup. */
function BackupList({ id, lastBackupAt }: VolumeView): JSX.Element {
  const live = usePoll<JobView>(`${id} ${lastBackupAt}`, 1000, async (signal, job) => {
    if (!job) return call("POST /argosy/v1/backup/list", { body: { volume: id }, signal });
    return job.isDone ? job : call("GET /argosy/v1/backup/jobs/:id", { params: { id: job.id }, signal });
  });
  return (
    <Loaded live={{ data: live.data?.isDone ? live.data : undefined, error: live.error }}>
      {({ backups, problems }) =>
        problems.length > 0 ? (
          <Notices texts={problems} />
        ) : (
          <Table
            label="backups"
            rows={backups.toSorted((a, b) => b.time - a.time)}
            keyOf={({ snapshot }) => snapshot}
            empty={
              <Empty title="No backups yet">
                Make one now with <code>agent backup run</code>.
              </Empty>
            }
            columns={[
              {
                title: "Time",
                cell: ({ time }) => localTimeText(time),
                note: ({ time }) => ago(time, Date.now()),
              },
              { title: "Kind", cell: ({ kind }) => kind },
              { title: "Host", cell: ({ host }) => <Name text={host} /> },
              {
                title: "Snapshot",
                cell: ({ snapshot }) => <span class="mono">{visible(snapshot.slice(0, 8))}</span>,
              },
            ]}
          />
        )
      }
    </Loaded>
  );
}
