/** Plants passwords in variables, a secret and a build argument, and searches for them wherever they must not be. */
import { randomBytes } from "node:crypto";
import tap, { test } from "tap";
import { useCheapKeys } from "../support/restic-key.ts";
import { skipReason } from "./cluster.ts";
import { sharedPath } from "./host-script.ts";
import { type Host, Lab, until } from "./hosts.ts";
import { installImage, podmanSkipReason } from "./podman.ts";
import { attempt, call, run, shareMounts } from "./secured-hosts.ts";
import { Steps } from "./steps.ts";

tap.setTimeout(1_200_000);

const skip = (await skipReason()) ?? podmanSkipReason() ?? false;
/** Every planted password starts with it. It is random, because the hosts can read this file. */
const mark = `pw${randomBytes(8).toString("hex")}`;
const variables = {
  PLAIN: `${mark}-plain`,
  ODD: ` ${mark} "a" 'b' \\ #c %n=é `,
  LINES: `${mark}\r\nsecond line\n`,
  EMPTY: "",
};
const quick = { stop_signal: "SIGKILL", "x-argosy": { HealthyFor: "200ms", DrainFor: 0 } };
const healthcheck = { test: `PASSWORD=${mark}-check sleep 0.5; test -n "$$LINES"`, interval: "1h" };
const on = (host: string) => ({ deploy: { placement: { constraints: [`node.hostname == ${host}`] } } });

const compose = {
  name: "shop",
  services: {
    web: {
      ...quick,
      ...on("h2"),
      build: { context: "app", network: "host", args: { TOKEN: `${mark}-build` } },
      // The shell replaces itself, so no process keeps the argument.
      command: ["sh", "-c", `echo ${mark}-command >/command; exec sleep 9999`],
      environment: variables,
      labels: { token: `${mark}-label` },
      annotations: { token: `${mark}-annotation` },
      healthcheck,
      secrets: ["key"],
    },
    // podman stays in the foreground for a container with an open input.
    db: {
      ...quick,
      ...on("h1"),
      image: "localhost/box",
      command: "sleep 9999",
      stdin_open: true,
      healthcheck,
      environment: variables,
    },
  },
  secrets: { key: { file: "key" } },
};

const files = {
  "compose.yaml": JSON.stringify(compose),
  key: `${mark}-secret`,
  "app/Dockerfile": `FROM localhost/box
ARG TOKEN
RUN echo \${#TOKEN} >/length; sleep 2`,
  "program.service": `[Service]
Environment=KEY=${mark}-program NAME=%n
ExecStart=/bin/sh -c 'echo "$$KEY $$NAME" >/root/program; exec sleep 9999'
[X-Service]
HealthyFor=200ms`,
};

const backups = `${sharedPath}/backups`;
const asNobody = "setpriv --reuid nobody --regid nogroup --clear-groups";
const processes = `${asNobody} sh -c 'cat /proc/[0-9]*/cmdline /proc/[0-9]*/environ 2>/dev/null | tr "\\0" " "'`;

/** The lines with a password that an ordinary user can get. The mark is not in the search's own arguments. */
async function leaksOn(host: Host): Promise<string[]> {
  host.write("/mark", mark);
  const { stdout } = await attempt(
    host,
    `set +e; cd /; chmod 644 /mark
    { ${processes}; ${asNobody} systemctl cat '*@*.service'; ${asNobody} systemctl show '*@*.service'
    } | grep -aoFf /mark
    ${asNobody} find /run /etc /var /tmp /home /srv /dev/shm -type f -newer /since -readable -exec grep -lFf /mark {} + 2>/dev/null
    exit 0`,
  );
  return stdout.split("\n").filter(Boolean);
}

test("passwords", { skip }, async (t) => {
  await using lab = await Lab.up(2);
  const [h1, h2] = lab.hosts;
  const steps = new Steps();
  const inside = (service: string, script: string) =>
    attempt(h1, `agent exec ${service}.shop -- sh`, script).then(({ stdout }) => stdout);
  const printVariables = Object.keys(variables)
    .map((name) => `printf '%s|' "\${${name}-unset}"`)
    .join(";");
  const printed = `${Object.values(variables).join("|")}|`;

  steps.setup("the build and the deploy show none in the list of processes", async (t) => {
    for (const host of lab.hosts) {
      await installImage(host);
      await shareMounts(host);
      host.write("/since", "");
    }
    await run(h1, "agent init");
    await run(h2, `agent join ${await run(h1, "agent token create --role worker")}`);
    await h1.must("chmod 700 /root; mkdir /root/app");
    for (const [name, text] of Object.entries(files)) h1.write(`/root/${name}`, text);
    const watched = run(h1, `until test -e deployed; do ${processes}; sleep 0.2; done`);
    await run(
      h1,
      "trap 'touch deployed' EXIT; BUILDAH_ISOLATION=chroot agent deploy --build; agent deploy program.service",
    );
    const seen = await watched;
    t.match(seen, "--build-arg=TOKEN");
    t.notMatch(seen, mark);
  });

  steps.add("the replicas have them unchanged", async (t) => {
    t.equal(await inside("web", printVariables), printed);
    t.equal(await inside("db", printVariables), printed);
    t.equal(
      await inside("web", "cat /length /command /run/secrets/key"),
      `${mark.length + "-build".length}\n${mark}-command\n${mark}-secret`,
    );
    t.match(await run(h2, "podman inspect argosy-web.shop-1"), `"token": "${mark}-label"`);
    const ran = await Promise.all(lab.hosts.map((host) => attempt(host, "cat program")));
    t.equal(ran.map(({ stdout }) => stdout).join(""), `${mark}-program program@1.service\n`);
  });

  steps.add("an ordinary user finds none on any host", async (t) => {
    for (const host of lab.hosts) t.same(await leaksOn(host), [], host.name);
    h2.write("/tmp/left", mark);
    await h2.must("chmod 644 /tmp/left");
    t.same(await leaksOn(h2), ["/tmp/left"], "the search can fail");
  });

  steps.add("a snapshot and a backup of the store have none", async (t) => {
    await run(
      h1,
      `mkdir ${backups}; agent recovery-key >/dev/null; RESTIC_PASSWORD=any agent backup setup ${backups}`,
    );
    useCheapKeys(h1.root + backups, "any");
    await run(
      h1,
      `agent snapshot save saved.db; agent backup run
      RESTIC_PASSWORD=any restic -r ${backups} dump --path /store.db latest /store.db >backed-up.db`,
    );
    for (const name of ["saved.db", "backed-up.db"]) {
      t.match(h1.read(`/root/${name}`), '{"name":"PLAIN","value":"(hidden)"}', name);
      t.notMatch(h1.read(`/root/${name}`), mark, name);
    }
  });

  steps.add("a viewer gets none from any route, also with the role of an old release", async (t) => {
    await run(
      h1,
      `agent credentials create old --role viewer
      agent role add argosy:viewer; agent role grant-permission argosy:viewer --prefix read /_coreos.com/fleet/
      agent user grant-role old argosy:viewer; agent user revoke-role old argosy:masked-viewer
      agent get --prefix /_coreos.com/fleet/ --credentials old.credentials >/dev/null
      systemctl restart argosy`,
    );
    const asViewer = (command: string) => attempt(h1, `agent ${command} --credentials old.credentials`);
    await until("the registry is closed to it", async () =>
      /permission denied/.test((await asViewer("get --prefix /_coreos.com/fleet/")).stderr),
    );
    await until("it is a viewer", async () => (await asViewer("service list")).code === 0);
    const { paths } = await call(h1, "/argosy/v1/openapi.json");
    const names = [
      "web.shop@1.service",
      "program@1.service",
      "web.shop",
      "program",
      "shop",
      "key.shop",
      "1",
      "2",
    ];
    const urls = Object.keys(paths)
      .filter((path) => paths[path].get && !/watch|\/ui|debug/.test(path))
      .flatMap((path) => (path.includes("{") ? names.map((name) => path.replace(/\{\w+\}/g, name)) : path));
    const output = await run(
      h1,
      "curl -s -m 60 --noproxy '*' --cacert old.credentials --cert old.credentials -K -",
      urls.map((url) => `url = "https://${h1.ip}:2379${url}"\n`).join(""),
    );
    t.match(output, '{"name":"PLAIN","value":"(hidden)"}');
    t.notMatch(output, mark);
    t.match(await run(h1, "agent service history web.shop -o json"), variables.PLAIN, "an admin gets them");
  });

  steps.add("a new agent restarts a replica with them while there is no quorum", async (t) => {
    await h1.must("systemctl stop argosy");
    await h2.must("systemctl restart argosy");
    const pid = () => attempt(h2, "cat /run/argosy-replicas/*/web.shop@1.service/container.pid");
    const { stdout: before } = await pid();
    await h2.must(`kill -9 ${before}`);
    const { stdout: after } = await until("it runs again", async () => {
      const found = await pid();
      const isStarted = (await h2.exec(`grep -q ^sleep /proc/${found.stdout}/cmdline`)).code === 0;
      return found.stdout !== before && isStarted && found;
    });
    t.match(await h2.must(`cat /proc/${after}/environ`), `LINES=${variables.LINES}`);
    await h1.must("systemctl start argosy");
  });

  steps.add("a removed replica leaves none on its host", async (t) => {
    await until(
      "the project is removed",
      async () => (await attempt(h1, "agent project remove shop")).code === 0,
    );
    await until("podman has no secret", async () => (await run(h2, "podman secret ls --quiet")) === "");
    t.same(await run(h2, "grep -rlFf /mark /run/argosy-replicas/*/*shop* || true"), "");
  });

  await steps.run(t);
});
