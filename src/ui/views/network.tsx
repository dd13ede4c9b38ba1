/** The overlay as the connected host sees it: its tunnels, with round-trip time, loss and MTU. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { PeerCheck } from "../../network/api/network.ts";
import { asApiError, call } from "../api.ts";
import type { Cluster } from "../cluster.ts";
import { Badge, Card, Empty, Facts, Loaded, Notice, Page } from "../components/layout.tsx";
import { Table } from "../components/table.tsx";
import { usePoll } from "../live.ts";
import { hostsOf, worstFirst } from "../model/states.ts";
import { count, sentence, visible } from "../model/text.ts";
import { type Tunnel, tunnelsOf } from "../model/tunnels.ts";

const drawnMax = 12;
/** The limit of one request to /network/check. */
const checkedMax = 64;

export function Network({ status, mayOperate }: Cluster): JSX.Element {
  const live = usePoll(
    "network",
    2000,
    async (signal) => ({
      report: await call("GET /argosy/v1/network", { signal }),
      metrics: await call("GET /metrics", { signal }),
    }),
    { isLocal: true },
  );
  const [checks, setChecks] = useState<readonly PeerCheck[]>([]);
  const [isChecking, setChecking] = useState(false);
  const [problem, setProblem] = useState<string | null>(null);
  const names = new Map(hostsOf(status).map(({ address, name }) => [address, name]));
  const tunnels = worstFirst(
    tunnelsOf(status.subnets, names, live.data?.metrics ?? "", checks),
    ({ state }) => state,
  );
  const check = async (): Promise<void> => {
    setChecking(true);
    setProblem(null);
    try {
      const subnets = tunnels.slice(0, checkedMax).map(({ subnet }) => subnet);
      setChecks(await call("POST /argosy/v1/network/check", { body: { subnets } }));
    } catch (error) {
      setProblem(asApiError(error).message);
    }
    setChecking(false);
  };
  const action = mayOperate && tunnels.length > 0 && (
    <button type="button" disabled={isChecking} onClick={check}>
      {isChecking ? "Checking\u2026" : "Check path MTU"}
      {tunnels.length > checkedMax && ` (the first ${checkedMax})`}
    </button>
  );
  return (
    <Page title="Network" actions={action}>
      {problem && <Notice tone="bad" title={sentence(problem)} />}
      <Loaded live={live}>
        {({ report }) =>
          report.network === null ? (
            <div class="card">
              <Empty title="This host has no overlay network">
                {report.problem ? (
                  visible(sentence(report.problem))
                ) : (
                  <>
                    Create one with <code>agent net config set</code>.
                  </>
                )}
              </Empty>
            </div>
          ) : (
            <>
              {report.problem && <Notice tone="bad" title={sentence(report.problem)} />}
              <Facts
                facts={[
                  ["Network", report.network],
                  ["Backend", report.backend],
                  ["Encrypted", report.backend === "wireguard" ? "yes" : "no"],
                  ["MTU", report.mtu],
                  ["Tunnels", count(tunnels.length)],
                ]}
              />
              <Card
                title={`Tunnels from ${visible(status.self.name)}`}
                actions={
                  tunnels.length > drawnMax && <span class="muted">{drawnMax} drawn, problems first</span>
                }
              >
                {tunnels.length > 0 && (
                  <Picture
                    name={status.self.name}
                    subnet={report.subnet}
                    tunnels={tunnels.slice(0, drawnMax)}
                  />
                )}
                <Table
                  label="tunnels"
                  rows={tunnels}
                  keyOf={({ subnet }) => subnet}
                  empty={
                    <Empty title="No other hosts yet">
                      Add one with <code>agent join</code>.
                    </Empty>
                  }
                  columns={[
                    {
                      title: "Host",
                      cell: ({ name }) => <strong>{visible(name)}</strong>,
                      note: ({ advice }) => advice,
                    },
                    { title: "Status", cell: ({ state }) => <Badge {...state} isLocal /> },
                    {
                      title: "Subnet",
                      cell: ({ subnet }) => <span class="mono">{subnet}</span>,
                    },
                    { title: "Round trip", cell: roundTrip },
                    { title: "Loss", cell: ({ loss }) => loss !== null && `${Math.round(100 * loss)} %` },
                    {
                      title: "MTU",
                      cell: ({ pathMtu }) => pathMtu ?? report.mtu,
                      note: ({ pathMtu }) => (pathMtu === null ? "configured" : "measured"),
                    },
                  ]}
                />
              </Card>
            </>
          )
        }
      </Loaded>
    </Page>
  );
}

function roundTrip({ roundTripMs }: Tunnel): string {
  return roundTripMs === null ? "" : `${count(roundTripMs)} ms`;
}

/** This host, with its peers in a column on each side. The table has the same facts as text. */
function Picture({
  name,
  subnet,
  tunnels,
}: {
  name: string;
  subnet: string | null;
  tunnels: readonly Tunnel[];
}): JSX.Element {
  const rowHeight = 72;
  const sides = tunnels.length > 1 ? 2 : 1;
  const rowsOn = (side: number): number => Math.ceil((tunnels.length - side) / sides);
  const height = rowsOn(0) * rowHeight + 32;
  const middle = height / 2;
  const left = sides === 2 ? 0 : 302;
  return (
    <svg
      class="picture"
      style={{ maxWidth: `${1.15 * (764 - left)}px` }}
      viewBox={`${left} 0 ${764 - left} ${height}`}
      role="img"
      aria-label={`Tunnels from ${name} to ${tunnels.length} hosts`}
    >
      {tunnels.map((tunnel, at) => {
        const sign = at % sides === 0 ? 1 : -1;
        const y = middle + (Math.floor(at / sides) - (rowsOn(at % sides) - 1) / 2) * rowHeight;
        const x = (distance: number): number => 380 + sign * distance;
        const loss = tunnel.loss ? `, ${Math.round(100 * tunnel.loss)} % loss` : "";
        return (
          <g key={tunnel.subnet} class={tunnel.state.tone}>
            <path d={`M${x(66)} ${middle}C${x(110)} ${middle} ${x(90)} ${y} ${x(140)} ${y}H${x(240)}`} />
            <text class="caption" x={x(180)} y={y - 8}>
              {tunnel.roundTripMs === null ? tunnel.state.label : roundTrip(tunnel) + loss}
            </text>
            <Node x={x(306)} y={y} name={tunnel.name} subnet={tunnel.subnet} />
          </g>
        );
      })}
      <g class="busy self">
        <Node x={380} y={middle} name={name} subnet={subnet} />
      </g>
    </svg>
  );
}

function Node({
  x,
  y,
  name,
  subnet,
}: {
  x: number;
  y: number;
  name: string;
  subnet: string | null;
}): JSX.Element {
  const label = visible(name);
  return (
    <>
      <rect x={x - 66} y={y - 26} width={132} height={52} rx={10} />
      <text x={x} y={y - 3}>
        {label.length > 16 ? `${label.slice(0, 15)}\u2026` : label}
      </text>
      <text class="caption" x={x} y={y + 14}>
        {subnet}
      </text>
    </>
  );
}
