import type { JSX } from "preact";
import type { CertificateView } from "../../apps/certificates/core/views.ts";
import { call } from "../api.ts";
import { Badge, Card, Empty, Loaded, Name } from "../components/layout.tsx";
import { Table } from "../components/table.tsx";
import { usePoll } from "../live.ts";
import { type State, type Tone, worstFirst } from "../model/states.ts";
import { sentence, visible, when } from "../model/text.ts";

const sources = { acme: "ACME", private: "private CA", uploaded: "uploaded" } as const;
const tones: Readonly<Record<CertificateView["state"], Tone>> = {
  valid: "good",
  pending: "busy",
  failed: "bad",
  expired: "bad",
  unused: "idle",
};

function certificateState({ state, error }: CertificateView): State {
  return { label: state, tone: state === "valid" && error ? "warn" : tones[state] };
}

export function certificateText(certificate: CertificateView | null): string {
  if (certificate === null) return "none";
  const { source, state, expiresAt } = certificate;
  if (expiresAt === null) return `${sources[source]}, ${state}`;
  return `${sources[source]}, ${expiresAt > Date.now() ? "expires" : "expired"} ${when(expiresAt)}`;
}

export function Certificates(): JSX.Element {
  const live = usePoll("certificates", 5000, (signal) => call("GET /argosy/v1/certificates", { signal }));
  return (
    <Card title="Certificates">
      <Loaded live={live}>
        {({ certificates }) => (
          <Table
            label="certificates"
            rows={worstFirst(certificates, certificateState)}
            keyOf={({ source, names }) => `${source} ${names[0]}`}
            empty={<Empty title="No certificates yet">Each HTTPS route gets one.</Empty>}
            columns={[
              {
                title: "Names",
                cell: ({ names, error }) => (
                  <>
                    <strong>
                      <Name text={names.join(", ")} />
                    </strong>
                    {error && <small>{visible(sentence(error))}</small>}
                  </>
                ),
              },
              { title: "State", cell: (certificate) => <Badge {...certificateState(certificate)} /> },
              {
                title: "Issuer",
                kind: "optional",
                cell: ({ source, issuer }) => (
                  <>
                    {sources[source]}
                    {issuer && <small>{visible(issuer)}</small>}
                  </>
                ),
              },
              { title: "Expires", cell: ({ expiresAt }) => expiresAt && when(expiresAt) },
              {
                title: "Renewal",
                kind: "optional",
                cell: ({ renewAt, retryAt }) =>
                  retryAt ? `next attempt ${when(retryAt)}` : renewAt ? when(renewAt) : "none",
              },
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}
