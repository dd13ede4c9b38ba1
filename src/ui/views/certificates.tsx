import type { JSX } from "preact";
import type { CertificateView } from "../../apps/traffic/certificates/core/views.ts";
import { Badge, Card, Empty, Loaded, StrongName } from "../components/layout.tsx";
import { Table } from "../components/table.tsx";
import { useRoute } from "../live.ts";
import { type State, type Tone, worstFirst } from "../model/states.ts";
import { sentence, when } from "../model/text.ts";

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
  const live = useRoute("GET /argosy/v1/certificates", 5000);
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
                cell: ({ names }) => <StrongName text={names.join(", ")} />,
                note: ({ error }) => error && sentence(error),
              },
              { title: "State", cell: (certificate) => <Badge {...certificateState(certificate)} /> },
              {
                title: "Issuer",
                cell: ({ source }) => sources[source],
                note: ({ issuer }) => issuer,
              },
              { title: "Expires", cell: ({ expiresAt }) => expiresAt && when(expiresAt) },
              {
                title: "Renewal",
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
