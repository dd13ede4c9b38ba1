/** The problems, outages and planned work of `agent status`. */
import type { JSX } from "preact";
import type {
  ClusterProblem,
  OutageView,
  Overview,
  PlannedWork,
} from "../../apps/monitoring/alerts/core/views.ts";
import { localTimeText } from "../../base/duration.ts";
import { call } from "../api.ts";
import { type Cluster, linkTo } from "../cluster.ts";
import { Action } from "../components/action.tsx";
import { Advice, Badge, Card, Notice, useFirst } from "../components/layout.tsx";
import { type Live, useRoute } from "../live.ts";
import { ago, sentence, serverText } from "../model/text.ts";
import { type Finding, linkOf, withEffects } from "../model/verdict.ts";

const findingsMax = 8;
const effectsMax = 3;
const outagesMax = 3;

type Viewer = Pick<Cluster, "status" | "mayOperate">;

export function useProblems(): Live<Overview> {
  return useRoute("GET /argosy/v1/problems", 2000);
}

/** The current problems of one host or project, and their effects. Renders nothing without any. */
export function ProblemsOf({
  live: { data, error },
  includes,
  ...viewer
}: Viewer & { live: Live<Overview>; includes: (problem: ClusterProblem) => boolean }): JSX.Element | null {
  const all = error ? [] : (data?.problems ?? []);
  const own = all.filter(includes);
  const problems = all.filter((each) => own.some(({ id }) => id === each.id || id === each.causedBy));
  if (problems.length === 0) return null;
  return (
    <Card title="Problems">
      <Findings {...viewer} findings={withEffects(problems)} />
    </Card>
  );
}

export function Findings({
  findings,
  limit = findingsMax,
  ...viewer
}: Viewer & { findings: readonly Finding[]; limit?: number }): JSX.Element {
  const [shown, showAll] = useFirst(findings, limit);
  return (
    <>
      <ul class="findings">
        {shown.map((finding) => (
          <FindingItem key={finding.problem?.id ?? finding.message} {...viewer} {...finding} />
        ))}
      </ul>
      {showAll}
    </>
  );
}

function FindingItem({
  tone,
  message,
  advice,
  problem,
  effects,
  status,
  mayOperate,
}: Viewer & Finding): JSX.Element {
  const link = problem && linkOf(problem, status);
  const text = serverText(problem && message.startsWith(problem.subject) ? message : sentence(message));
  return (
    <li class={tone}>
      <div class="finding">
        <div>
          {link ? <a href={link}>{text}</a> : <strong>{text}</strong>}
          {advice && (
            <p>
              <Advice text={sentence(advice)} />
            </p>
          )}
        </div>
        {problem && <Since time={problem.since} />}
        {mayOperate && problem?.canAcknowledge && (
          <Action
            label="Acknowledge"
            question="Acknowledge this problem?"
            run={() => call("POST /argosy/v1/problems/acknowledge", { body: { id: problem.id } })}
          >
            <p class="consequence">{text}</p>
            <p>It leaves the list for all users. If the same happens again, it returns.</p>
          </Action>
        )}
      </div>
      {effects.length > 0 && (
        <Findings findings={effects} limit={effectsMax} status={status} mayOperate={mayOperate} />
      )}
    </li>
  );
}

function Since({ time }: { time: number }): JSX.Element {
  return (
    <time class="muted" title={localTimeText(time)}>
      {ago(time, Date.now())}
    </time>
  );
}

export function Outages({ outages }: { outages: readonly OutageView[] }): JSX.Element | null {
  const [shown, showAll] = useFirst(outages, outagesMax);
  if (outages.length === 0) return null;
  return (
    <Card title="Recent outages">
      <ul class="feed">
        {shown.map(({ route, startedAt, project, message, isOver }) => (
          <li key={`${route} ${startedAt}`} class={isOver ? "kept warn" : "kept bad"}>
            <Badge label={isOver ? "over" : "ongoing"} tone={isOver ? "idle" : "bad"} isFinal={isOver} />
            <span>
              <a href={linkTo("projects", project)}>{serverText(message)}</a>
            </span>
            <time class="muted">{localTimeText(startedAt)}</time>
          </li>
        ))}
      </ul>
      {showAll}
    </Card>
  );
}

export function Planned({ planned }: { planned: readonly PlannedWork[] }): JSX.Element {
  return (
    <>
      {planned.map(({ message, operation }) => (
        <Notice key={`${operation} ${message}`} tone="busy" title={`Planned work: ${message}`}>
          {operation !== null && <a href={linkTo("operations", String(operation))}>Operation {operation}</a>}
        </Notice>
      ))}
    </>
  );
}
