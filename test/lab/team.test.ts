/** An admin's laptops, and a colleague who reaches the cluster only by ssh. */
import tap, { test } from "tap";
import { skipReason } from "./cluster.ts";
import { type Host, Lab, until } from "./hosts.ts";
import { installImage, podmanSkipReason } from "./podman.ts";
import { attempt, call, run, shareMounts } from "./secured-hosts.ts";
import { allowSsh, sshdSkipReason } from "./sshd.ts";
import { Steps } from "./steps.ts";

tap.setTimeout(1_200_000);

const skip = (await skipReason()) ?? podmanSkipReason() ?? sshdSkipReason ?? false;
const password = "sk_live_4242";

/** The password is in every place that a variable can be substituted into as free text. One service fails, and one job. */
const files = {
  ".env": `KEY=${password}\n`,
  "compose.yaml": `services:
  web:
    image: localhost/box
    env_file: .env
    entrypoint: [sh, -c, "exec sleep 9999 # \${KEY}"]
    command: ["\${KEY}"]
    stop_signal: SIGKILL
    labels: { token: "\${KEY}" }
    annotations: { token: "\${KEY}" }
    healthcheck: { test: "test -n \${KEY}", interval: 1h, start_interval: 1s }
    x-argosy: { HealthyFor: 200ms, DrainFor: 0 }`,
  "broken.yaml": `services:
  sick:
    image: localhost/box
    command: [sh, -c, "echo \${KEY}; exec sleep 9999"]
    stop_signal: SIGKILL
    healthcheck: { test: "echo \${KEY}; exit 1", interval: 1s, retries: 1, start_period: 1s }
    x-argosy: { Deadline: 5s }
  failing:
    image: localhost/box
    command: busybox httpd -f -p 8000 -h /tmp
    stop_signal: SIGKILL
    x-argosy: { Deadline: 5s, Health: "http 8000 /\${KEY}?token=\${KEY}" }
  missing:
    image: localhost/box
    command: ["/\${KEY}"]
    environment: [KEY]
    x-argosy: { Deadline: 5s }`,
  "plain.service": `[Service]\nEnvironment=KEY=${password}\nExecStart=/bin/sh -c "exec sleep 9999 # ${password}"\n`,
};

test("a team", { skip }, async (t) => {
  await using lab = await Lab.up(4);
  const [h1, h2, laptop, colleague] = lab.hosts;
  const steps = new Steps();
  const names = async () =>
    JSON.parse(await run(h1, "agent credentials list -o json")).map(({ name }) => name);
  const asColleague = (script: string) =>
    attempt(colleague, `export AGENT_CREDENTIALS=pm.credentials\n${script}`);
  const ssh = (server: Host, words: string) =>
    attempt(
      colleague,
      `timeout 20 ssh -o BatchMode=yes -o ExitOnForwardFailure=yes ${words} argosy-api@${server.ip} </dev/null`,
    );

  steps.setup("the admin creates a cluster and deploys", async (t) => {
    for (const server of [h1, h2]) {
      await installImage(server);
      await shareMounts(server);
      await allowSsh(laptop, server);
      // As on a stock host, sshd checks the owner and the mode of a user's keys.
      await server.must("sed -i /StrictModes/d /etc/lab-sshd/config; systemctl restart lab-sshd");
    }
    await run(laptop, `agent init --host root@${h1.ip} --context shop`);
    for (const [name, text] of Object.entries(files)) laptop.write(`/root/${name}`, text);
    await run(laptop, "agent deploy -p shop compose.yaml; agent unit start plain.service");
    t.match(await attempt(laptop, "agent deploy -p broken broken.yaml"), { code: 1 });
    t.match(await run(laptop, "agent service history web.shop -o json"), password);
  });

  steps.setup("one command gives the colleague access", async (t) => {
    const key = await run(
      colleague,
      "mkdir -m 700 -p .ssh; ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519; cat .ssh/id_ed25519.pub",
    );
    laptop.write("/root/pm.pub", `\ufeff${key}\r\n`);
    const create = "agent credentials create pm --role viewer --ssh-key";
    t.match(await attempt(laptop, `${create} .ssh/id_ed25519`), { code: 1, stderr: /is a private key/ });
    await run(laptop, `${create} pm.pub`);
    t.notMatch(laptop.read("/root/pm.credentials"), "root@");
    t.match(
      await run(laptop, "agent credentials list"),
      (await run(colleague, "ssh-keygen -lf .ssh/id_ed25519.pub")).split(" ")[1],
    );
    colleague.write("/root/pm.credentials", laptop.read("/root/pm.credentials"));
    colleague.write("/root/.ssh/known_hosts", laptop.read("/root/.ssh/known_hosts"));
    await colleague.must(
      "chmod 600 /root/pm.credentials; nft 'table inet out { chain out { type filter hook output priority 0; tcp dport 2379 reject; }; }'",
    );
    await until("the key works", async () =>
      (await asColleague("agent service list")).stdout.includes("web"),
    );
    t.match(await attempt(laptop, "agent credentials create other --role viewer"), {
      code: 0,
      stderr: /uses your own ssh login/,
    });
  });

  steps.add("the key reaches only the API, also on a later server", async (t) => {
    await run(laptop, `agent machine add root@${h2.ip} --role server`);
    await until("h2 accepts the key", async () => (await ssh(h2, `-W ${h1.ip}:2379`)).code === 0);
    t.match(await ssh(h1, `-W ${h1.ip}:22`), { code: 255, stderr: /prohibited/ });
    t.match(await ssh(h1, `-W ${laptop.ip}:2379`), { code: 255, stderr: /prohibited/ });
    t.match(await ssh(h1, "-N -R 9000:localhost:22"), { code: 255, stderr: /remote port forwarding failed/ });
    t.match(await attempt(colleague, `ssh -o BatchMode=yes argosy-api@${h1.ip} id`), {
      code: 1,
      stdout: /^$/,
    });
  });

  steps.add("a viewer gets no value from any route", async (t) => {
    const { paths } = await call(h1, "/argosy/v1/openapi.json");
    const units = JSON.parse(await run(h1, "agent unit list -o json")).map(({ name }) => name);
    const values = [
      ...units,
      "web.shop",
      "sick.broken",
      "missing.broken",
      "shop",
      "broken",
      "1",
      "2",
      "3",
      h1.machineId,
    ];
    const urls = Object.keys(paths)
      .filter((path) => paths[path].get && !/watch|\/ui|debug/.test(path))
      .flatMap((path) => (path.includes("{") ? values.map((value) => path.replace(/\{\w+\}/g, value)) : path))
      .concat(
        "/v1-alpha/units",
        "/argosy/v1/rollouts?services=web.shop,sick.broken,missing.broken",
        "/argosy/v1/events?since=0",
      );
    const tls = "--cacert pm.credentials --cert pm.credentials";
    const output = await run(
      laptop,
      `curl -s -m 60 --noproxy '*' ${tls} -w '\\n%{http_code} %{url}\\n' -K -`,
      urls.map((url) => `url = "https://${h1.ip}:2379${url}"\n`).join(""),
    );
    t.ok(
      output.match(/^200 /gm)!.length > 40,
      `${output.match(/^200 /gm)!.length} of ${urls.length} requests are served`,
    );
    t.match(output, '{"name":"KEY","value":"(hidden)"}');
    const lines = output.split("\n");
    t.same(
      lines.flatMap((line, at) =>
        line.includes(password)
          ? `${lines[at + 1]} ${line.slice(line.indexOf(password) - 150).slice(0, 200)}`
          : [],
      ),
      [],
    );

    const commands = [
      "unit cat web.shop@1.service",
      "unit cat plain.service",
      "unit list",
      "service status web.shop",
      "service history web.shop",
      "project status shop",
      "events",
      "status",
    ];
    for (const command of commands) {
      const { code, stdout, stderr } = await asColleague(`agent ${command}`);
      t.same([code, (stdout + stderr).includes(password)], [0, false], command);
    }
    t.match(await asColleague("agent get --prefix /_coreos.com/fleet/"), {
      code: 1,
      stderr: /permission denied/,
    });
    t.match(await asColleague("agent get --prefix /coreos.com/network/"), { code: 0 });
  });

  steps.add("revoking ends the certificate and the key", async (t) => {
    await run(laptop, "agent credentials revoke pm");
    await until("h1 rejects the key", async () =>
      /Permission denied/.test((await ssh(h1, `-W ${h1.ip}:2379`)).stderr),
    );
    t.not((await asColleague("agent service list")).code, 0);
  });

  steps.add("a replacement laptop has its own identity", async (t) => {
    const init = (home: string) =>
      run(
        laptop,
        `XDG_CONFIG_HOME=/root/${home} agent init --host root@${h1.ip} --context shop -o json`,
      ).then((text) => JSON.parse(text).user);
    const before = await names();
    const [lost, replacement] = [await init(".config"), await init("new")];
    t.equal(await init("new"), replacement, "a repeated command renews");
    t.same((await names()).sort(), [...before, replacement].sort());
    await run(laptop, `XDG_CONFIG_HOME=/root/new agent credentials revoke ${lost}`);
    t.not((await attempt(laptop, "agent service list")).code, 0);
    t.match(await attempt(laptop, "XDG_CONFIG_HOME=/root/new agent service list"), { code: 0 });
  });

  steps.add("a reset removes the user's keys", async (t) => {
    await run(h1, "agent reset --force");
    t.equal((await h1.exec("test -e /home/argosy-api")).code, 1);
  });

  await steps.run(t);
});
