/** Runs the commands of docs/guide/tutorial.md from a laptop. Only the addresses, the names of outside services and the size differ. */
import { existsSync, readFileSync } from "node:fs";
import tap, { test } from "tap";
import { root } from "../../build/platform.ts";
import { Lab, until } from "./hosts.ts";
import { installImages } from "./images.ts";
import { laptopSkipReason, setUpLaptop, withClient } from "./laptop.ts";
import { s3SkipReason, startS3 } from "./s3.ts";
import { shareMounts } from "./secured-hosts.ts";
import { allowSsh, sshdSkipReason } from "./sshd.ts";
import { slowly, standbySkipReason } from "./standby-cluster.ts";

tap.setTimeout(1_200_000);

const page = readFileSync(`${root}docs/guide/tutorial.md`, "utf8");
const skip = laptopSkipReason ?? sshdSkipReason ?? s3SkipReason() ?? (await standbySkipReason()) ?? false;

const webhook = `require("node:http").createServer((request, response) => {
  request.pipe(require("node:fs").createWriteStream("/root/alerts", { flags: "a" })).on("finish", () => response.end());
}).listen(9000)`;

test("the tutorial", { skip }, async (t) => {
  await using lab = await Lab.up(4);
  const servers = lab.hosts.slice(0, 3);
  const laptop = lab.host(4);
  await installImages(servers, ["mariadb", "wordpress"]);
  await setUpLaptop(laptop);
  for (const host of servers) {
    // No query and no pull leaves the lab.
    await host.must("rm -f /etc/resolv.conf; echo nameserver 127.0.0.99 >/etc/resolv.conf");
    host.write(
      "/etc/containers/registries.conf.d/lab.conf",
      '[[registry]]\nlocation = "docker.io"\nblocked = true\n',
    );
    await shareMounts(host);
    await allowSsh(laptop, host);
  }
  const s3 = await startS3(laptop);
  laptop.write("/root/webhook.cjs", webhook);
  laptop.spawn(`exec ${process.execPath} /root/webhook.cjs`, laptop.consolePath);

  // A name in .internal gets its certificate from the cluster's own CA. ingress.test.ts orders one through ACME.
  const text = page
    .replaceAll(/203\.0\.113\.(\d)/g, (_address, number) => lab.host(Number(number)).ip)
    .replaceAll("blog.example.com", "blog.internal")
    .replace("Standby: 10G", "Standby: 1G")
    .replace("https://s3.example.com", s3.url)
    .replace("YOUR_KEY_ID", s3.accessKey)
    .replace("YOUR_SECRET_KEY", s3.secretKey)
    .replace("https://ntfy.sh", `http://${laptop.ip}:9000`);
  const sh = (script) => laptop.must(withClient(script));
  /** Runs the code blocks of a numbered step, and returns what they print. */
  async function follow(number) {
    const step = text.split(/^## /m).find((section) => section.startsWith(`${number}. `));
    let output = "";
    for (const [, language, code] of step.matchAll(/```(\w+)\n(.*?)```/gs)) {
      if (language === "yaml") laptop.write("/root/compose.yaml", code);
      else output += await sh(code);
    }
    return output;
  }
  async function visit(host, request) {
    const curl = `curl -sS -m 30 --noproxy '*' --cacert ca.pem --connect-to ::${host.ip}:`;
    return (await laptop.exec(withClient(`${curl} https://blog.internal/${request}`))).stdout;
  }
  const alerts = () => (existsSync(`${laptop.root}/root/alerts`) ? laptop.read("/root/alerts") : "");

  t.match(await follow(1), /h3/, "the status lists the hosts");
  await follow(2);
  t.match(await follow(3), "https://blog.internal");
  await sh("agent certificate ca > ca.pem");
  await until(
    "the site is served",
    async () => /WordPress/.test(await visit(servers[1], "wp-admin/install.php")),
    slowly,
  );
  const form = "weblog_title=Harbour&user_name=a&admin_password=b&admin_password2=b&admin_email=a@b.test";
  t.match(await visit(servers[1], `wp-admin/install.php?step=2 -d '${form}'`), "Success!");
  t.match(await follow(4), /db\.blog\/data.*wordpress\.blog\/site/s, "both volumes have a backup");
  await follow(5);
  t.match(alerts(), /test/i);
  t.match(await follow(6), /^\W*2\b/m, "the change is the second release");

  await until("the standby is current", async () => /Standby: .*current/.test(await follow(7)), slowly);
  const { standby } = JSON.parse(await sh("agent project status blog -o json"));
  const primary = servers.find(({ name }) => name === standby.primary);
  await primary.powerOff();
  for (const host of servers.filter((each) => each !== primary))
    await until(
      `${host.name} serves the site`,
      async () => /Harbour/.test(await visit(host, "wp-login.php")),
      slowly,
    );
  await until("an alert names the host", () => alerts().includes(primary.name), slowly);
  t.match(await sh("agent status"), `${primary.name} is down`);
});
