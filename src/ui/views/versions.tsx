/** A service's current settings, and its versions with their changes. */
import type { JSX } from "preact";
import type { ServiceStatus, VersionView } from "../../apps/services/core/views.ts";
import { call } from "../api.ts";
import { Action } from "../components/action.tsx";
import { Badge, Card, Diff, Loaded } from "../components/layout.tsx";
import { usePoll } from "../live.ts";
import { settingChanges, settingLines } from "../model/settings.ts";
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
  const live = usePoll(service.name, 2000, (signal) =>
    call("GET /argosy/v1/services/:name/history", { params, signal }),
  );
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
            <Card title="Settings" actions={<span class="muted">version {current.version}</span>}>
              <div class="code settings">{visible(settingLines(scaled, mayOperate).join("\n"))}</div>
            </Card>
            <Card title="Versions">
              {versions.map((version, at) => (
                <Version
                  key={version.version}
                  {...{ version, current, mayOperate }}
                  earlier={versions[at + 1]}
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

function withReplicas(version: VersionView, replicas: VersionView["spec"]["replicas"]): VersionView {
  return { ...version, spec: { ...version.spec, replicas } };
}

interface VersionProps {
  readonly version: VersionView;
  readonly earlier: VersionView | undefined;
  readonly current: VersionView;
  readonly isOpen: boolean;
  readonly mayOperate: boolean;
}

function Version({ version: own, earlier, current, isOpen, mayOperate }: VersionProps): JSX.Element {
  const { version, cause, deployedBy, createdAt, outcome, spec, imageDigest } = own;
  const changes = earlier ? settingChanges(earlier, own, mayOperate) : [];
  const hasNewImage = earlier?.imageDigest && imageDigest && earlier.imageDigest !== imageDigest;
  return (
    <div class="version">
      <div class="toolbar">
        <strong>Version {version}</strong>
        <Badge {...stateOf(outcome)} />
        <span class="muted" title={new Date(createdAt).toLocaleString()}>
          {visible(deployedBy ? `${cause} by ${deployedBy}` : cause)}, {ago(createdAt, Date.now())}
        </span>
        {mayOperate && outcome === "superseded" && (
          <div class="actions">
            <Action
              label="Roll back"
              question={`Roll ${spec.name} back to version ${version}?`}
              look="danger"
              run={() =>
                call("POST /argosy/v1/services/:name/rollback", {
                  params: { name: spec.name },
                  body: { version },
                })
              }
            >
              <p>All replicas are replaced. The number of replicas stays as it is.</p>
              <Diff lines={settingChanges(current, withReplicas(own, current.spec.replicas), true)} />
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
