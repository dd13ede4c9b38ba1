/** The HTTP routes of the cluster or of one service, and the proxies that serve them. */
import type { JSX } from "preact";
import type { AddressView, ProxyView, RouteList, RouteView } from "../../apps/traffic/ingress/core/views.ts";
import { linkTo } from "../cluster.ts";
import {
  Badge,
  Card,
  Empty,
  Loaded,
  Name,
  NameLink,
  Notice,
  Page,
  UnknownCard,
} from "../components/layout.tsx";
import { Table } from "../components/table.tsx";
import { type Live, useRoute } from "../live.ts";
import { routeState, worstFirst } from "../model/states.ts";
import { count, plural, sentence, serverText, visible } from "../model/text.ts";
import { Certificates, certificateText } from "./certificates.tsx";

const periodMs = 3000;
const noticesMax = 5;

export function useRoutes(): Live<RouteList> {
  return useRoute("GET /argosy/v1/routes", periodMs);
}

export function Routes(): JSX.Element {
  const live = useRoutes();
  return (
    <Page title="Routes">
      <Loaded live={live}>
        {({ routes, proxies, address }) => (
          <>
            <ProxyProblems proxies={proxies} />
            {address && <IngressAddress {...address} />}
            <div class="card">
              <RouteTable routes={routes} showsService />
            </div>
            {routes.length > 0 && <Certificates />}
          </>
        )}
      </Loaded>
    </Page>
  );
}

/** Renders nothing for a service without routes. */
export function ServiceRoutes({ service }: { service: string }): JSX.Element | null {
  const live = useRoute("GET /argosy/v1/routes", periodMs, { query: { services: service } });
  const { data } = live;
  if (!data?.routes.length) return <UnknownCard title="Routes" live={live} />;
  return (
    <Card title="Routes">
      <RouteTable routes={data.routes} />
    </Card>
  );
}

function IngressAddress(view: AddressView): JSX.Element {
  return (
    <>
      {view.problem && (
        <Notice tone="bad" title="The ingress address has a problem">
          {visible(sentence(view.problem))}
        </Notice>
      )}
      <Card title="Ingress address">
        <Table
          label="ingress address"
          rows={[view]}
          keyOf={() => "address"}
          columns={[
            { title: "Address", cell: ({ address }) => address ?? "Set by the address command" },
            { title: "Holder", cell: ({ holder }) => holder && <Name text={holder} /> },
            { title: "State", cell: (row) => <Badge {...routeState(row)} /> },
            {
              title: "Healthy hosts",
              cell: ({ healthyHosts }) => count(healthyHosts.length),
            },
          ]}
        />
      </Card>
    </>
  );
}

function ProxyProblems({ proxies }: { proxies: readonly ProxyView[] }): JSX.Element {
  const groups = [
    ...Map.groupBy(
      proxies.filter(({ problem }) => problem),
      ({ problem }) => problem!,
    ),
  ];
  return (
    <>
      {groups.slice(0, noticesMax).map(([problem, [first, ...others]]) => (
        <Notice
          key={problem}
          tone={first!.state === "failed" ? "bad" : "warn"}
          title={`Proxy on ${first!.host}${others.length > 0 ? ` and ${plural(others.length, "other host")}` : ""}`}
        >
          {visible(sentence(problem))}
        </Notice>
      ))}
      {groups.length > noticesMax && (
        <Notice tone="warn" title={`The proxies have ${plural(groups.length - noticesMax, "more problem")}`}>
          Run <code>agent ingress status</code> to list them.
        </Notice>
      )}
    </>
  );
}

export function RouteTable({
  routes,
  showsService = false,
}: {
  routes: readonly RouteView[];
  showsService?: boolean;
}): JSX.Element {
  return (
    <Table
      label="routes"
      rows={worstFirst(routes, routeState)}
      keyOf={({ id }) => id}
      textOf={
        (showsService || routes.length > 10) && (({ url, service, state }) => `${url} ${service} ${state}`)
      }
      empty={
        <Empty title="No routes yet">
          Add <code>Route=HOST:PORT</code> to a service, and deploy it.
        </Empty>
      }
      columns={[
        { title: "URL", cell: (view) => <Address {...view} /> },
        showsService && {
          title: "Service",
          cell: ({ service }) => <NameLink href={linkTo("services", service)} text={service} />,
        },
        { title: "State", cell: (view) => <Badge {...routeState(view)} /> },
        { title: "Certificate", cell: ({ certificate }) => certificateText(certificate) },
        { title: "Requests", cell: ({ requests }) => count(requests) },
        { title: "4xx", cell: ({ clientErrors }) => count(clientErrors) },
        { title: "5xx", cell: ({ serverErrors }) => count(serverErrors) },
        {
          title: "Latency",
          cell: ({ requests, latencyMs }) => requests > 0 && `${count(Math.round(latencyMs))} ms`,
        },
      ]}
    />
  );
}

export function RouteLink({ url, route }: RouteView): JSX.Element {
  if (route.host.startsWith("*")) return <Name text={url} />;
  return (
    <a href={url} target="_blank" rel="noreferrer">
      <Name text={url} />
    </a>
  );
}

function Address(view: RouteView): JSX.Element {
  const { route, problem, certificate } = view;
  const details = new Set([route.redirect && `redirects to ${route.redirect}`, problem, certificate?.error]);
  return (
    <div class="address">
      <RouteLink {...view} />
      {route.exact && " (exact)"}
      {route.replication && " (async)"}
      {[...details].map((text) => text && <p key={text}>{serverText(sentence(text))}</p>)}
    </div>
  );
}
