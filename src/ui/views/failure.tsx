/** The top of the page of a failing service or unit: the cause, and the last lines of its log. */
import type { JSX } from "preact";
import { withoutColors } from "../../base/printable.ts";
import { type Cluster, linkTo } from "../cluster.ts";
import { Loaded, Notice, Notices } from "../components/layout.tsx";
import type { Failure } from "../model/failure.ts";
import { hostsOf } from "../model/states.ts";
import { sentence, serverText, visible } from "../model/text.ts";
import { noLinesText, useExcerpt } from "./logs.tsx";

const linesMax = 12;
const lineLengthMax = 500;

interface Props extends Pick<Cluster, "status" | "mayOperate"> {
  readonly failure: Failure;
  /** Includes what systemd logs about the unit. */
  readonly hasSystemLines?: boolean;
}

export function FailureReport({ failure, status, mayOperate, hasSystemLines = false }: Props): JSX.Element {
  const { title, cause, unit, machineId } = failure;
  const host = hostsOf(status).find(({ id }) => id === machineId);
  const isUnreachable = host?.state.label === "down" || host?.state.label === "suspect";
  const hasLog = unit !== null && !isUnreachable;
  return (
    <div class="failure">
      <Notice tone="bad" title={title}>
        {serverText(sentence(cause))}.{" "}
        {isUnreachable && `Its log is on ${visible(host.name)}, which cannot be reached.`}
        {hasLog && mayOperate && <a href={linkTo("logs", unit)}>Full log</a>}
        {hasLog && !mayOperate && "Its log needs the operator or admin role."}
      </Notice>
      {hasLog && mayOperate && <LastLines unit={unit} hasSystemLines={hasSystemLines} />}
    </div>
  );
}

function LastLines({ unit, hasSystemLines }: { unit: string; hasSystemLines: boolean }): JSX.Element {
  // With `since`, the hosts also find a replica that a rollback has removed.
  const live = useExcerpt(unit, { lines: linesMax, since: 0, ...(hasSystemLines && { system: true }) }, 3000);
  return (
    <Loaded live={live}>
      {({ lines, warnings }) => (
        <>
          {lines.length === 0 && <Notices texts={warnings} />}
          <div class="log last-lines" role="log" aria-label="Last log lines" aria-live="off">
            {visible(lines.map(({ text }) => shortened(withoutColors(text))).join("\n"))}
            {lines.length === 0 && <p>{noLinesText("It has printed nothing.", warnings)}</p>}
          </div>
        </>
      )}
    </Loaded>
  );
}

function shortened(line: string): string {
  return line.length > lineLengthMax
    ? `${line.slice(0, lineLengthMax)}\u2026 (continues in the full log)`
    : line;
}
