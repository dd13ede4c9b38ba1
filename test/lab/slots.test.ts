/** Ordinary edits of a Compose file keep the data of PostgreSQL and WordPress. h1 is a server, and h2 a worker. */
import tap, { type Test, test } from "tap";
import { skipReason } from "./cluster.ts";
import { Lab, until } from "./hosts.ts";
import { recipes } from "./image-recipes.ts";
import { imagesSkipReason, installImages } from "./images.ts";
import { createTable, databaseFile, Rows } from "./rows.ts";
import { call, run } from "./secured-hosts.ts";
import { Steps } from "./steps.ts";

tap.setTimeout(1_200_000);

const curl = "curl -sS --max-time 60 --noproxy '*'";
const quick = "HealthyFor: 200ms, DrainFor: 0";

const blog = (replicas: number, volume: string, more = ""): string => `
x-wordpress: &wordpress
  image: wordpress:6
  environment: {WORDPRESS_DB_HOST: db, WORDPRESS_DB_NAME: blog, WORDPRESS_DB_USER: root, WORDPRESS_DB_PASSWORD: secret}
  volumes: ["uploads:/var/www/html/wp-content/uploads"]
volumes: {db: {}, uploads: {${volume}}}
services:
  db:
    image: mariadb:10
    environment: {MARIADB_DATABASE: blog, MARIADB_ROOT_PASSWORD: secret}
    volumes: ["db:/var/lib/mysql"]
    x-argosy: {${quick}, Health: tcp 3306}
  web:
    <<: *wordpress
    scale: ${replicas}
    x-argosy: {${quick}, Health: tcp 80}
${more}`;

const shared = "x-argosy: {Sharing: shared}";

const cron = `  cron:
    <<: *wordpress
    command: [sh, -c, "while php wp-cron.php; do sleep 60; done"]
    stop_grace_period: 0s
    x-argosy: {${quick}}
`;

/** Neither replica is healthy before it has reached both by name. */
const peers = `
volumes: {data: {name: "data-{{.Task.Slot}}"}}
services:
  peer:
    image: localhost/app
    hostname: "node{{.Task.Slot}}"
    environment: {VERSION: "id{{.Task.Slot}}"}
    volumes: ["data:/app/uploads"]
    scale: 2
    healthcheck:
      test: test $$ARGOSY_SLOT -gt 0 && wget -qO- peer-1:8000 peer-2:8000
    x-argosy: {${quick}}
`;

const habits = `
volumes: {data: {}}
services:
  app: {image: localhost/app, volumes: ["data:/app/uploads"], x-argosy: {${quick}}}
  other: {image: localhost/missing}
  tool: {image: localhost/app, profiles: [tools], depends_on: [app], command: "wget -qO- app:8000/uploads/renamed"}
`;

const program = `[Service]
ExecStart=/bin/sh -c 'printenv ARGOSY_SLOT && exec sleep infinity'
[X-Deploy]
Health=exec printenv ARGOSY_SLOT
HealthyFor=200ms
`;

/** The image has a C library for the host's etcdctl. */
const storeClient = `
networks: {default: {internal: true}}
volumes: {data: {}}
services:
  client:
    image: ${recipes.postgres.tag}
    entrypoint: [sleep, "1000"]
    user: "1234"
    stop_grace_period: 0s
    volumes: ["data:/data", "/usr/bin/etcdctl:/usr/bin/etcdctl:ro"]
    deploy: {placement: {constraints: [node.hostname == h2]}}
    x-argosy: {${quick}, StoreAccess: yes, CachePaths: /var/lib/postgresql}
`;

const storeProgram = `[Service]
DynamicUser=yes
ExecStart=/bin/sh -c 'printenv ARGOSY_STORE_HOSTS && exec sleep infinity'
[X-Deploy]
StoreAccess=yes
Health=exec test -r /run/argosy-store/client.key
HealthyFor=200ms
DrainFor=0
`;

const etcdctl =
  "cd $ARGOSY_STORE_DIRECTORY; etcdctl --endpoints $ARGOSY_STORE_ENDPOINTS --cacert ca.crt --cert client.crt --key client.key";

/** https://codex.wordpress.org/XML-RPC_WordPress_API/Media */
function uploadRequest(name: string): string {
  const file = Object.entries({ name, type: "text/plain", bits: `<base64>${btoa(name)}</base64>` }).map(
    ([key, value]) => `<member><name>${key}</name><value>${value}</value></member>`,
  );
  const values = ["1", "admin", "secret", `<struct>${file.join("")}</struct>`];
  const params = values.map((value) => `<param><value>${value}</value></param>`).join("");
  return `<methodCall><methodName>wp.uploadFile</methodName><params>${params}</params></methodCall>`;
}

const skip = (await skipReason()) ?? (await imagesSkipReason()) ?? false;

test("slots", { skip }, async (t) => {
  await using lab = await Lab.up(2);
  const [h1, h2] = lab.hosts;
  const steps = new Steps();
  const uploads: { name: string; path: string }[] = [];

  const agent = (words: string) => run(h1, `agent ${words} 2>&1`);
  const inside = (service: string, script: string) => run(h1, `agent exec -i ${service} -- sh`, script);
  const replicasOf = (service: string) =>
    until(`${service} has settled`, async () => {
      const { replicas, healthy, wanted } = await call(h1, `/argosy/v1/services/${service}`);
      return healthy === wanted && replicas.length === wanted && replicas;
    });

  function deploy(project: string, text: string): Promise<string> {
    h1.write(`/root/${project}/compose.yaml`, text);
    return agent(`deploy --prune -p ${project} ${project}/compose.yaml`);
  }

  /** Only its own host can reach an isolated replica. */
  function request(
    { host, address }: { host: string; address: string },
    path: string,
    body = "",
  ): Promise<string> {
    return run(host === h1.name ? h1 : h2, `${curl} ${body && "-d @-"} 'http://${address}${path}'`, body);
  }

  /** Uploads a file through each replica, and then fetches all files so far from each. */
  async function checkUploads(t: Test, count: number): Promise<void> {
    const replicas = await replicasOf("web.blog");
    t.equal(replicas.length, count);
    for (const replica of replicas) {
      const name = `file${uploads.length}.txt`;
      const response = await request(replica, "/xmlrpc.php", uploadRequest(name));
      const path = /\/wp-content\/uploads\/[^<]+/.exec(response)?.[0];
      if (!path) throw new Error(`WordPress rejected the upload: ${response}`);
      uploads.push({ name, path });
    }
    for (const replica of replicas)
      t.equal(
        await request(replica, `{${uploads.map(({ path }) => path)}}`),
        uploads.map(({ name }) => name).join(""),
        `slot ${replica.slot} serves all ${uploads.length} uploads`,
      );
  }

  steps.setup("the cluster forms", async () => {
    for (const host of lab.hosts) {
      await host.must("rm -f /etc/resolv.conf; echo nameserver 127.0.0.53 >/etc/resolv.conf");
      host.write(
        "/etc/containers/registries.conf.d/lab.conf",
        '[[registry]]\nlocation = "docker.io"\nblocked = true\n',
      );
    }
    await installImages(lab.hosts, ["postgres", "mariadb", "wordpress", "app"]);
    await agent("init");
    await run(h2, `agent join ${await run(h1, "agent token create --role worker")}`);
  });

  steps.add("replicas know their slot, and find each other before they are healthy", async (t) => {
    h1.write("/root/plain.service", program);
    await Promise.all([deploy("peers", peers), agent("deploy plain.service")]);
    const second = (await replicasOf("peer.peers")).find(({ slot }) => slot === 2);
    t.equal(
      await inside(
        second.unit,
        "echo $ARGOSY_SLOT; wget -qO- peer-1:8000 peer-2.peers.argosy.internal:8000 node1:8000",
      ),
      "2\nid1 node1\nid2 node2\nid1 node1",
    );
    t.equal(await inside("plain", "echo $ARGOSY_SLOT; getent hosts peer-1 || echo isolated"), "1\nisolated");
    t.match(await agent("service status peer"), /PROBLEM +SLOT\n.* 1\n.* 2$/);
    t.match(await agent("volume status peer.peers/data@2"), /Sharing: +per-replica\nSlot: +2/);
    await agent("service remove --detach peer plain");
  });

  steps.add(
    "StoreAccess= works in an internal network and in a program, also after a CA rotation",
    async (t) => {
      h1.write("/root/program.service", storeProgram);
      await Promise.all([deploy("store", storeClient), agent("deploy program.service")]);
      const inBoth = (words: string) =>
        Promise.all(["client", "program"].map((name) => inside(name, `${etcdctl} ${words}`)));
      const keys = () => agent("get --prefix --keys-only /_argosy/store/");
      t.strictSame(await inBoth('put "$ARGOSY_STORE_PREFIX"key value'), ["OK", "OK"]);
      await agent("ca rotate");
      await until("the hosts have renewed", async () => !/host h/.test(await agent("ca status")));
      await agent("ca retire");
      t.strictSame(await inBoth("get --prefix --print-value-only $ARGOSY_STORE_PREFIX"), ["value", "value"]);

      await agent("service remove client program");
      await until("the keys of the program are deleted", async () => !(await keys()).includes("program"));
      t.equal(await keys(), "/_argosy/store/client.store/key", "the keys stay with the volume");
      await agent("volume remove client.store/data --confirm client.store/data");
      await until("the keys are deleted with the volume", async () => (await keys()) === "");
    },
  );

  for (const [project, source] of [
    ["named", "data"],
    ["bound", "/srv/postgres"],
  ])
    steps.add(`PostgreSQL on ${source} keeps every acknowledged row through a rename`, async (t) => {
      await deploy(project, databaseFile("db", source));
      await inside(`db.${project}`, `psql -U postgres -c "${createTable}"`);
      const rows = new Rows(h1);
      rows.start(lab.hosts);
      await rows.awaitMore();
      const output = await deploy(project, databaseFile("postgres", source));
      t.match(output, /postgres +takes over the data in db\./);
      await rows.awaitMore();
      await rows.stop();
      t.ok(await rows.check((script) => inside(`postgres.${project}`, script)));
      t.match(
        await agent(`logs postgres.${project}`),
        "database system was shut down",
        "the old server had stopped",
      );
      await agent(`service remove postgres.${project}`);
    });

  const installed = steps.add(
    "scaling WordPress is refused until its sharing is stated, and the advice works",
    async (t) => {
      await deploy("blog", blog(1, ""));
      const form =
        "weblog_title=Blog&user_name=admin&admin_password=secret&admin_password2=secret&admin_email=a@blog.test";
      t.match(
        await request((await replicasOf("web.blog"))[0], "/wp-admin/install.php?step=2", form),
        "Success!",
      );
      await checkUploads(t, 1);
      await t.rejects(agent("service scale web 2"), /Sharing: shared.*Sharing: per-replica/);
      await deploy("blog", blog(2, shared));
      await checkUploads(t, 2);
    },
  );

  steps.add(
    "shared uploads survive scaling, and a cron service that comes and goes",
    { needs: [installed] },
    async (t) => {
      t.notMatch(await agent("service scale web 3"), /warning|empty/);
      await checkUploads(t, 3);
      await deploy("blog", blog(2, shared, cron));
      await checkUploads(t, 2);
      t.equal(await inside("cron", "find wp-content/uploads -name '*.txt' | wc -l"), `${uploads.length}`);
      t.match(await deploy("blog", blog(2, shared)), "cron.blog: removed");
      await checkUploads(t, 2);
    },
  );

  steps.add("a profile's service runs, and copied files survive a stop of the project", async (t) => {
    h1.write("/root/habits/compose.yaml", habits);
    const shell = (line) => run(h1, `set -e; cd /root/habits; ${line}`);
    await shell(
      "agent deploy -p habits --service app; mkdir -p 'a b/c'; head -c 3M /dev/urandom >'a b/c/big'; echo text >note",
    );
    await shell("agent cp -p habits 'a b' app:/app/uploads; agent cp note app.habits:app/uploads/renamed");
    t.equal(await shell("agent service run -p habits tool"), "text");
    h1.write("/root/other/compose.yaml", "services: { tool: { image: localhost/none, profiles: [a] } }\n");
    t.equal(
      await shell("cd ../other; agent service run tool.habits"),
      "text",
      "a full name ignores the file",
    );
    t.match(await shell("agent project stop habits; agent project list"), /habits .* stopped/);
    t.equal(JSON.parse(await shell("agent project start habits -o json")).changes.length, 1);
    t.equal(
      await shell(
        "agent cp app.habits:/app/uploads/. out; diff -r 'a b' 'out/a b'; agent cp app.habits:/app/uploads/renamed .; cat renamed",
      ),
      "text",
    );
    t.match(
      await shell("! agent cp app.habits:/missing note 2>&1; cat note; ls -A"),
      /No such file[^.]*\ntext\na b\n/,
    );
    await shell("mkdir v1 real; ln -s gone v1/dangling; ln -s v1 current; ln -s real linked");
    await shell("agent cp current/ app.habits:/app/uploads");
    await shell("for i in 1 2; do agent cp app.habits:/app/uploads/current/. linked; done");
    t.equal(await shell("readlink real/dangling"), "gone");
    await shell(
      "mkdir fixed; echo text >fixed/note; chmod 555 fixed; agent cp -u root fixed app.habits:/app/uploads",
    );
    t.equal(
      await shell(
        "mkdir own; unshare --map-user 1000 --map-group 1000 agent cp app.habits:/app/uploads/fixed own; find own -type f",
      ),
      "own/fixed/note",
      "a user who is bound by permissions can download a read-only directory",
    );
    t.match(await shell("! agent cp '' app.habits:/app/uploads 2>&1"), "needs one local path");
    t.match(
      await shell("agent service list -p habits; agent service remove -p habits app tool"),
      /^SERVICE.*\napp.*\ntool.*\napp/,
    );
  });

  steps.add("two services see the same files in a tmpfs volume", async (t) => {
    const user = (mount: string) => `{image: localhost/app, volumes: ["${mount}"], x-argosy: {${quick}}}`;
    const volume = '{driver_opts: {type: tmpfs, device: tmpfs, o: "size=8m"}}';
    await deploy("tmp", `volumes: {t: ${volume}}\nservices: {a: ${user("t:/t")}, b: ${user("t:/in:ro")}}`);
    await inside("a.tmp", "echo text >/t/file");
    t.match(
      await inside("b.tmp", "cat /in/file; grep ' /in ' /proc/mounts"),
      /^text\n.* tmpfs ro.*size=8192k/,
    );
    await agent("service remove --detach a.tmp b.tmp");
  });

  steps.add("ImportPaths brings the data of a host path along, also after a failed deploy", async (t) => {
    const file = (settings: string, more = ""): string => `
x-argosy: {${settings}}
services:
  app: {image: localhost/app, user: "12", volumes: ["/srv/old/files:/app/uploads"], x-argosy: {${quick}}}
  reader: {image: localhost/app, user: "12", volumes: ["/srv/old/files:/app/uploads"], depends_on: [app], x-argosy: {${quick}}}
${more}`;
    const key = "ImportPaths: /srv/old";
    const failing =
      "  check: {image: localhost/app, command: 'false', depends_on: [reader], x-argosy: {Mode: job}}";
    const list = "stat -c '%N %u %a %h' . *";
    await run(
      h2,
      "mkdir -p /srv/old/files; cd /srv/old/files; echo 1 >a; ln a b; ln -s a c; chown 12 . a; chmod 640 a",
    );
    await deploy("old", file(""));
    await t.rejects(deploy("old", file(key, failing)), /release 1 is still live/);
    await replicasOf("reader.old");
    await inside("app.old", "echo 2 >>/app/uploads/a");
    const before = await run(h2, `cd /srv/old/files; busybox ${list}`);
    t.match(await deploy("old", file(key)), "/srv/old/files on h2 is copied");
    t.equal(await inside("reader.old", `cd /app/uploads; ${list}`), before);
    t.equal(await inside("app.old", "cd /app/uploads; echo 3 >>a; cat b"), "1\n2\n3");
    t.equal(await run(h2, "cat /srv/old/files/a"), "1\n2", "the original is unchanged");
    await t.rejects(deploy("old", file("")), /outdated files/);
  });

  await steps.run(t);
});
