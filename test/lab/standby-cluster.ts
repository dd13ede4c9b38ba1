/** examples/wordpress with a standby on three servers, and a fourth host whose client uploads and posts throughout. */
import { existsSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import type { Test } from "tap";
import { poolSkipReason } from "../support/pools.ts";
import { executable, skipReason } from "./cluster.ts";
import { sharedPath } from "./host-script.ts";
import { type Host, type Lab, until } from "./hosts.ts";
import { imagesSkipReason, installImages } from "./images.ts";
import { attempt, call, run } from "./secured-hosts.ts";

const example = readFileSync(new URL("../../examples/wordpress/compose.yaml", import.meta.url), "utf8");
const client = fileURLToPath(new URL("./standby-client.ts", import.meta.url));
const log = `${sharedPath}/posts.log`;
/** Each post costs CPU time in PHP, and causes a snapshot and a transfer. */
const postEveryMs = 3000;

export const slowly = { withinMs: 300_000, everyMs: 500 };

export async function standbySkipReason(): Promise<string | undefined> {
  const missing = ["/usr/sbin/haproxy", "/usr/bin/restic"].find((path) => !existsSync(path));
  if (missing) return `needs ${missing}`;
  return (await skipReason()) ?? (await imagesSkipReason()) ?? poolSkipReason();
}

interface Post {
  readonly title: string;
  readonly startedAt: number;
  readonly endedAt: number;
}

export class StandbyCluster {
  readonly servers: readonly Host[];
  readonly client: Host;
  /** The `agent` that creates the cluster and runs the commands. */
  executable: string = executable;
  /** The server that commands run on. `settled` chooses one that a fault of the volumes' host leaves alone. */
  server: Host;
  /** A host whose disk hangs, on which no commands run. */
  hung: Host | undefined;
  /** The periods whose writes may be missing. */
  readonly gaps: [from: number, to: number][] = [];

  constructor(lab: Lab) {
    this.servers = lab.hosts.slice(0, 3);
    this.client = lab.host(4);
    this.server = lab.host(1);
  }

  agent(words: string): Promise<string> {
    return run(this.server, `${this.executable} ${words}`);
  }

  async json(words: string) {
    return JSON.parse(await this.agent(`${words} -o json`));
  }

  /** Forms the cluster, and creates the example's secrets. */
  async create(): Promise<void> {
    await installImages(this.servers, ["mariadb", "wordpress"]);
    for (const host of this.servers) {
      await host.must("rm -f /etc/resolv.conf; echo nameserver 127.0.0.53 >/etc/resolv.conf");
      host.write(
        "/etc/containers/registries.conf.d/lab.conf",
        '[[registry]]\nlocation = "docker.io"\nblocked = true\n',
      );
      for (const drive of host.drives) await drive.flush();
    }
    await this.agent("init");
    for (const host of this.servers.slice(1))
      await run(host, `${this.executable} join ${await this.agent("token create --role server")}`);
    for (const name of ["db-password", "db-root-password"])
      await run(this.server, `${this.executable} secret create ${name}`, "secret");
  }

  /** Deploys the example with a standby of this size. */
  deploy(size: string, project = "blog") {
    this.server.write("/root/compose.yaml", `x-argosy: { Standby: ${size} }\n${example}`);
    return attempt(
      this.server,
      `DOMAIN=${project}.internal ${this.executable} deploy -p ${project} compose.yaml`,
    );
  }

  /** Installs WordPress, and starts the client. */
  async startPosting(): Promise<void> {
    const form = "weblog_title=Harbour&user_name=a&admin_password=b&admin_password2=b&admin_email=a@b.test";
    const install = `curl -sSk --noproxy '*' --resolve blog.internal:443:${this.server.ip} 'https://blog.internal/wp-admin/install.php?step=2' -d '${form}'`;
    await until(
      "WordPress installs",
      async () => /Success!|Already Installed/.test((await attempt(this.client, install)).stdout),
      slowly,
    );
    this.client.write(log, "");
    this.client.spawn(
      [process.execPath, client, log, `${postEveryMs}`, ...this.servers.map(({ ip }) => ip)],
      this.client.consolePath,
    );
  }

  /** The posts that WordPress has acknowledged. */
  posts(): Post[] {
    // The client may be in the middle of writing the last line.
    const lines = this.client.read(log).split("\n").slice(0, -1);
    return lines.map((line) => JSON.parse(line));
  }

  async volume(id = "db.blog/data") {
    const { volumes } = await call(this.server, "/argosy/v1/volumes");
    return volumes.find((each) => each.id === id);
  }

  /** Waits until the client is served again, and the standby has what it wrote. Returns the volumes' host, which then runs no commands. */
  async settled(): Promise<Host> {
    const since = Date.now();
    await until("the client posts", () => this.posts().some(({ startedAt }) => startedAt > since), slowly);
    const current = async () => {
      const { standby, state, host } = await this.volume();
      return (
        standby?.state === "current" && state === "in use" && this.servers.find(({ name }) => name === host)
      );
    };
    const primary = await until("the standby is current", () => current().catch(() => false), slowly);
    this.server = this.servers.find((host) => host !== primary && host !== this.hung && host.on)!;
    return primary;
  }

  async volumesLeave({ name }: Host): Promise<void> {
    const haveLeft = async () => (await this.volume()).host !== name;
    await until(`the volumes have left ${name}`, () => haveLeft().catch(() => false), slowly);
  }

  inWordPress(script: string, interpreter = "sh"): Promise<string> {
    return run(this.server, `${this.executable} exec wordpress.blog -- ${interpreter}`, script);
  }

  /** The last column of each row. */
  sql(...queries: string[]): Promise<string> {
    return this.inWordPress(
      `<?php $db = new mysqli("db", "wordpress", rtrim(file_get_contents("/run/secrets/db-password")), "wordpress");
      foreach (${JSON.stringify(queries)} as $query)
        if (($rows = $db->query($query)) !== true) foreach ($rows->fetch_all() as $row) echo end($row), "\n";`,
      "php",
    );
  }

  /** Compares the acknowledged posts with the database and the files. Returns the posts that are lost. */
  async check(t: Test): Promise<Post[]> {
    const acknowledged = this.posts();
    const { lastFailover } = (await this.volume()).standby ?? {};
    if (lastFailover) this.gaps.push([lastFailover.lostSince, lastFailover.lostUntil ?? lastFailover.time]);
    const result = await this.sql(
      "check table wp_posts, wp_postmeta",
      "select post_title from wp_posts where post_type = 'post'",
    );
    const files = await this.inWordPress(
      "for file in wp-content/uploads/*/*/post*.txt; do read -r title <$file; echo $title; done",
    );
    const titles = result.split("\n").filter((line) => /^post\d/.test(line));
    const contents = files.split("\n");
    t.equal(result.match(/^OK$/gm)?.length, 2, "the tables pass their check");
    t.same(
      titles.filter((title) => !contents.includes(title)),
      [],
      `each of ${titles.length} posts has its file`,
    );
    const lost = acknowledged.filter(({ title }) => !titles.includes(title));
    const isInGap = ({ startedAt, endedAt }: Post) =>
      this.gaps.some(([from, to]) => endedAt >= from && startedAt <= to);
    t.same(
      lost.filter((post) => !isInGap(post)),
      [],
      `${lost.length} of ${acknowledged.length} posts are lost, all in a period that the status has named`,
    );
    return lost;
  }
}
