/** What a change does, in the server's words, as the commands print it. */
import type { JSX } from "preact";
import { dataLines } from "../../apps/deploy/services/core/data-text.ts";
import type { DeployResponse } from "../../apps/rollout/controller/core/views/views.ts";
import type { PlanItem } from "../../apps/rollout/releases/core/plan.ts";
import { localName } from "../../apps/spec/model/names.ts";
import { sentence, visible } from "../model/text.ts";
import { Notices } from "./layout.tsx";

export function Plan({ changes, plan = [], notes = [] }: DeployResponse): JSX.Element {
  return (
    <>
      <PlanItems plan={plan} />
      {changes.flatMap(dataLines).map((line) => (
        <p key={line} class="consequence">
          {visible(sentence(line))}
        </p>
      ))}
      <Notices texts={[...changes.flatMap(({ warnings = [] }) => warnings), ...notes]} />
    </>
  );
}

export function PlanItems({ plan }: { plan: readonly PlanItem[] }): JSX.Element | null {
  if (plan.length === 0) return null;
  return (
    <ul class="plan">
      {plan.map(({ service, text, isLoss }) => (
        <li key={`${service} ${text}`} class={isLoss ? "bad" : undefined}>
          {visible(service ? `${localName(service)}: ${text}` : text)}
        </li>
      ))}
    </ul>
  );
}
