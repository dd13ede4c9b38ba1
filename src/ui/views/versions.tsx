/** A service's current settings, and its versions with their changes. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type {
  DeployResponse,
  ServiceStatus,
  VersionView,
} from "../../apps/rollout/controller/core/views/views.ts";
import { call } from "../api.ts";
import { Action } from "../components/action.tsx";
import { Badge, Card, Diff, Loaded } from "../components/layout.tsx";
import { useRoute } from "../live.ts";
import { replacedBy, type Shown, settingChanges, settingLines } from "../model/settings.ts";
import { stateOf } from "../model/states.ts";
import { ago, visible } from "../model/text.ts";

export function Versions({
  service,
  mayOperate,
}: {
  service: ServiceStatus;
  mayOperate: boolean;
}): JSX.Element {
  const params = { name: service.name };
  const [isRevealed, setRevealed] = useState(false);
  const shown: Shown = mayOperate ? (isRevealed ? "passwords" : "values") : "names";
  const live = useRoute("GET /argosy/v1/services/:name/history", 2000, { params });
  return (
    <Loaded live={live}>
      {({ versions }) => {
        const current = versions.find(({ version }) => version === service.version) ?? versions[0];
        if (!current) return null;
        // Scaling creates no version.
        const isScalable =
          current.version === service.version &&
          current.spec.mode === "service" &&
          current.spec.replicas !== "all";
        const scaled = isScalable ? withReplicas(current, service.wanted) : current;
        return (
          <div class="columns">
            <Card
              title="Settings"
              actions={
                <>
                  <span class="muted">version {current.version}</span>
                  {mayOperate && versions.some(hasPasswords) && (
                    <button type="button" onClick={() => setRevealed(!isRevealed)}>
                      {isRevealed ? "Hide passwords" : "Show passwords"}
                    </button>
                  )}
                </>
              }
            >
              <div class="code settings">{visible(settingLines(scaled, shown).join("\n"))}</div>
            </Card>
            <Card title="Versions">
              {versions.map((version, at) => (
                <Version
                  key={version.version}
                  {...{ version, current, mayOperate, shown }}
                  earlier={replacedBy(version, versions)}
                  isOpen={at === 0}
                />
              ))}
            </Card>
          </div>
        );
      }}
    </Loaded>
  );
}

function hasPasswords(version: VersionView): boolean {
  return settingLines(version, "values").join("\n") !== settingLines(version, "passwords").join("\n");
}

function withReplicas(version: VersionView, replicas: VersionView["spec"]["replicas"]): VersionView {
  return { ...version, spec: { ...version.spec, replicas } };
}

interface VersionProps {
  readonly version: VersionView;
  readonly earlier: VersionView | undefined;
  readonly current: VersionView;
  readonly isOpen: boolean;
  readonly shown: Shown;
  readonly mayOperate: boolean;
}

function Version({ version: own, earlier, current, isOpen, shown, mayOperate }: VersionProps): JSX.Element {
  const { version, cause, deployedBy, createdAt, outcome, spec, imageDigest } = own;
  const changes = earlier ? settingChanges(earlier, own, shown) : [];
  const hasNewImage = earlier?.imageDigest && imageDigest && earlier.imageDigest !== imageDigest;
  const rollBack = (form: FormData, options: { dryRun?: true } = {}): Promise<DeployResponse> =>
    call("POST /argosy/v1/services/:name/rollback", {
      params: { name: spec.name },
      body: { version, keepSecrets: !form.has("oldSecrets"), ...options },
    });
  return (
    <div class="version">
      <div class="toolbar">
        <strong>Version {version}</strong>
        <Badge {...stateOf(outcome)} isFinal={outcome === "superseded" || outcome === "failed"} />
        <span class="muted" title={new Date(createdAt).toLocaleString()}>
          {visible(deployedBy ? `${cause} by ${deployedBy}` : cause)}, {ago(createdAt, Date.now())}
        </span>
        {mayOperate && outcome === "superseded" && (
          <div class="actions">
            <Action
              label="Roll back"
              question={`Roll ${spec.name} back to version ${version}?`}
              look="danger"
              plan={(form) => rollBack(form, { dryRun: true })}
              run={rollBack}
            >
              <p>All replicas are replaced. The number of replicas stays as it is.</p>
              <Diff lines={settingChanges(current, withReplicas(own, current.spec.replicas), shown)} />
              <OldSecrets name={spec.name} version={version} />
            </Action>
          </div>
        )}
      </div>
      {hasNewImage && <small>New image {visible(imageDigest.slice(0, 19))}</small>}
      {changes.length > 0 && (
        <details open={isOpen}>
          <summary>Changes from version {earlier!.version}</summary>
          <Diff lines={changes} />
        </details>
      )}
    </div>
  );
}

function OldSecrets({ name, version }: { name: string; version: number }): JSX.Element | null {
  const { data } = useRoute("GET /argosy/v1/services/:name/rollback", 10_000, {
    params: { name },
    query: { version },
  });
  if (!data?.oldSecrets.length) return null;
  return (
    <>
      <p>This version has an old value of {visible(data.oldSecrets.join(", "))}.</p>
      <label class="check">
        <input type="checkbox" name="oldSecrets" />
        Also bring back the old secrets
      </label>
    </>
  );
}
