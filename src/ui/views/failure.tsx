/** The top of a failing service's page: the cause, and the last lines of the replica's log. */
import type { JSX } from "preact";
import { stream } from "../api.ts";
import { linkTo } from "../cluster.ts";
import { Loaded, Notice } from "../components/layout.tsx";
import { usePoll } from "../live.ts";
import type { Failure } from "../model/failure.ts";
import { sentence, visible } from "../model/text.ts";

const linesMax = 12;
const lineLengthMax = 500;

export function FailureReport({
  title,
  cause,
  unit,
  mayOperate,
}: Failure & { mayOperate: boolean }): JSX.Element {
  return (
    <div class="failure">
      <Notice tone="bad" title={title}>
        {visible(sentence(cause))}.{" "}
        {unit &&
          (mayOperate ? (
            <a href={linkTo("logs", unit)}>Full log</a>
          ) : (
            "Its log needs the operator or admin role."
          ))}
      </Notice>
      {unit && mayOperate && <LastLines unit={unit} />}
    </div>
  );
}

function LastLines({ unit }: { unit: string }): JSX.Element {
  const live = usePoll(unit, 3000, async (signal) => {
    const lines: string[] = [];
    // With `since`, the hosts also find a replica that a rollback has removed.
    const input = { params: { name: unit }, query: { lines: linesMax, since: 0 }, signal };
    for await (const records of stream("GET /argosy/v1/logs/:name", input))
      for (const record of records) if ("text" in record) lines.push(record.text.slice(0, lineLengthMax));
    return lines.slice(-linesMax);
  });
  return (
    <Loaded live={live}>
      {(lines) => (
        <div class="log last-lines" role="log" aria-label="Last log lines" aria-live="off">
          {lines.length > 0 ? visible(lines.join("\n")) : <p>The replica has printed nothing.</p>}
        </div>
      )}
    </Loaded>
  );
}
