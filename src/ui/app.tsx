/** The frame around the views: login state, navigation, theme and connection. */

import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { call } from "./api.ts";
import { type Cluster, keyOfLink, parseLink } from "./cluster.ts";
import { FreshnessFrame } from "./components/freshness-frame.tsx";
import { Icon, type IconName } from "./components/icon.tsx";
import { Hint, Loaded, Page } from "./components/layout.tsx";
import { usePoll, useRoute } from "./live.ts";
import { sentence } from "./model/text.ts";
import { Images } from "./views/images.tsx";
import { Keys } from "./views/keys.tsx";
import { Logs } from "./views/logs.tsx";
import { Machine, Machines } from "./views/machines.tsx";
import { Network } from "./views/network.tsx";
import { Operation, Operations } from "./views/operations.tsx";
import { Overview } from "./views/overview.tsx";
import { Project } from "./views/project.tsx";
import { Raft } from "./views/raft.tsx";
import { Routes } from "./views/routes.tsx";
import { Secrets } from "./views/secrets.tsx";
import { Service } from "./views/service.tsx";
import { Services } from "./views/services.tsx";
import { Terminal } from "./views/terminal.tsx";
import { Unit, Units } from "./views/units.tsx";
import { Volume, Volumes } from "./views/volumes.tsx";

type Entry = readonly [path: string, title: string, icon: IconName];

const applications: readonly Entry[] = [
  ["", "Overview", "overview"],
  ["services", "Services", "services"],
  ["routes", "Routes", "routes"],
  ["volumes", "Volumes", "volumes"],
  ["images", "Images", "images"],
  ["secrets", "Secrets", "secrets"],
  ["operations", "Operations", "busy"],
  ["logs", "Logs", "logs"],
];
const infrastructure: readonly Entry[] = [
  ["machines", "Hosts", "machines"],
  ["network", "Network", "network"],
  ["units", "Units", "units"],
  ["raft", "Raft", "raft"],
  ["keys", "Keys", "keys"],
];
/** Pages without a menu entry of their own. */
const parents: Readonly<Record<string, string>> = { projects: "", terminal: "services" };

export function App({ loginProblem }: { loginProblem: string | null }): JSX.Element {
  const hash = useHash();
  const { section, name } = parseLink(hash);
  const caller = useRoute("GET /argosy/v1/whoami", 5000);
  const isLoggedOut = caller.error?.status === 401;
  const status = useRoute(isLoggedOut ? null : "GET /argosy/v1/status", 2000);
  const main = useRef<HTMLElement>(null);
  // Keyboard and screen reader users continue in the new view. The key tree keeps its focus.
  const place = `${section}/${section === "keys" ? "" : name}`;
  const firstPlace = useRef<string | null>(place);
  useEffect(() => {
    if (firstPlace.current === place) return;
    firstPlace.current = null;
    main.current?.focus({ preventScroll: true });
    scrollTo(0, 0);
  }, [place]);

  if (isLoggedOut) return <LoggedOut problem={loginProblem ?? caller.error!.message} />;
  const mayOperate = caller.data !== undefined && caller.data.role !== "viewer";
  const data = caller.data && status.data && { caller: caller.data, mayOperate, status: status.data };
  return (
    <div class="app">
      <header class="sidebar">
        <a class="brand" href="#/">
          <img src="icon.svg" alt="" width="28" height="28" />
          Argosy
        </a>
        <Menu section={parents[section] ?? section} mayOperate={mayOperate} />
        <div class="session">
          {data && (
            <p>
              <strong>{data.caller.user ?? sentence(data.caller.role)}</strong>
              <span>
                {data.caller.user !== null && `${data.caller.role} `}on {data.status.self.name}
              </span>
            </p>
          )}
          <ThemeButton />
        </div>
      </header>
      <main ref={main} tabIndex={-1}>
        <FreshnessFrame status={status}>
          <Loaded live={{ data, error: caller.error ?? status.error }}>
            {(frame) => <WithServices frame={frame} place={place} hash={hash} />}
          </Loaded>
        </FreshnessFrame>
      </main>
    </div>
  );
}

function Menu({ section, mayOperate }: { section: string; mayOperate: boolean }): JSX.Element {
  const menu = useRef<HTMLElement>(null);
  // On a phone, the menu scrolls sideways.
  useEffect(() => {
    menu.current?.querySelector("[aria-current]")?.scrollIntoView({ block: "nearest", inline: "center" });
  }, [section]);
  const link = ([path, title, icon]: Entry): JSX.Element => (
    <a key={path} href={`#/${path}`} aria-current={path === section ? "page" : undefined}>
      <Icon name={icon} />
      {title}
    </a>
  );
  return (
    <nav ref={menu} aria-label="Sections">
      {applications.filter(([path]) => mayOperate || path !== "logs").map(link)}
      <small>Cluster</small>
      {infrastructure.map(link)}
    </nav>
  );
}

interface FrameProps {
  readonly frame: Omit<Cluster, "services">;
  readonly place: string;
  readonly hash: string;
}

/** The list of services outlasts a change of view. */
function WithServices({ frame, place, hash }: FrameProps): JSX.Element {
  const services = usePoll(
    "services",
    2000,
    async (signal) => (await call("GET /argosy/v1/services", { signal })).services,
  );
  return <View key={place} hash={hash} cluster={{ ...frame, services }} />;
}

function View({ hash, cluster }: { hash: string; cluster: Cluster }): JSX.Element {
  const { section, name } = parseLink(hash);
  switch (section) {
    case "":
      return <Overview {...cluster} />;
    case "services":
      return name === null ? <Services {...cluster} /> : <Service {...cluster} name={name} />;
    case "routes":
      return <Routes />;
    case "volumes":
      return name === null ? <Volumes /> : <Volume {...cluster} id={name} />;
    case "projects":
      return <Project {...cluster} name={name ?? ""} />;
    case "operations":
      return name === null ? <Operations {...cluster} /> : <Operation {...cluster} id={name} />;
    case "terminal":
      return <Terminal {...cluster} name={name ?? ""} />;
    case "images":
      return <Images />;
    case "secrets":
      return <Secrets {...cluster} />;
    case "raft":
      return <Raft {...cluster} />;
    case "units":
      return name === null ? <Units {...cluster} /> : <Unit {...cluster} name={name} />;
    case "logs":
      return <Logs {...cluster} name={name} />;
    case "machines":
      return name === null ? <Machines {...cluster} /> : <Machine {...cluster} id={name} />;
    case "network":
      return <Network {...cluster} />;
    case "keys":
      return <Keys {...cluster} selected={keyOfLink(hash)} />;
    default:
      return (
        <Page title="Not found">
          <Hint title="This page does not exist">Choose a section in the menu.</Hint>
        </Page>
      );
  }
}

function LoggedOut({ problem }: { problem: string }): JSX.Element {
  return (
    <main class="login">
      <img src="icon.svg" alt="" width="48" height="48" />
      <h1>Log in to Argosy</h1>
      <p>{problem}</p>
      <p>
        Run <code>agent ui</code> and open the link that it prints. If it is already running, press Enter
        there for a new link.
      </p>
    </main>
  );
}

function useHash(): string {
  const [hash, setHash] = useState(location.hash);
  useEffect(() => {
    const update = (): void => setHash(location.hash);
    addEventListener("hashchange", update);
    update();
    return () => removeEventListener("hashchange", update);
  }, []);
  return hash;
}

/** The system's theme applies until the user chooses the other one. */
function ThemeButton(): JSX.Element {
  const [chosen, setChosen] = useState(localStorage.getItem("argosy.theme"));
  const system = matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light";
  const other = (chosen ?? system) === "dark" ? "light" : "dark";
  document.documentElement.style.colorScheme = chosen ?? "";
  const toggle = (): void => {
    if (other === system) localStorage.removeItem("argosy.theme");
    else localStorage.setItem("argosy.theme", other);
    setChosen(other === system ? null : other);
  };
  return (
    <button
      type="button"
      class="plain"
      onClick={toggle}
      aria-label={`Use the ${other} theme`}
      title={`Use the ${other} theme`}
    >
      <Icon name={other} />
    </button>
  );
}
