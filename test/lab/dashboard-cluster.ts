/** A cluster made by `agent init`, with `agent ui` and a browser on its first host. */
import { launchBrowser } from "../support/browser.ts";
import type { Host, Lab } from "./hosts.ts";
import { eventually, run } from "./secured-hosts.ts";

/** Joins all hosts with the given roles, after the first. */
export async function formCluster(lab: Lab, roles: readonly string[]) {
  const [first, ...others] = lab.hosts;
  await run(first, "agent init");
  for (const [at, host] of others.entries()) {
    await run(host, "agent join -", await run(first, `agent token create --role ${roles[at]}`));
  }
}

/** A service file for a web server that prints `line` every second. */
export function webService(deploy: string, line = "ready") {
  return `[Service]
ExecStart=/bin/sh -c 'busybox httpd -p 8080 -h /usr; while :; do echo "${line}"; sleep 1; done'

[X-Deploy]
Health=tcp 8080
HealthyFor=200ms
DrainFor=0
${deploy}
`;
}

export async function deploy(host: Host, name: string, text: string, flags = "") {
  host.write(`/root/${name}.service`, text);
  await run(host, `agent deploy ${flags} ${name}.service`);
}

/** Starts `agent ui` as the unit `name`, and returns its login link. */
export async function startUi(host: Host, name: string, flags = "") {
  await run(
    host,
    `systemd-run --unit ${name} --same-dir --property StandardOutput=truncate:/run/${name}.out $(command -v agent) ui ${flags}`,
  );
  return eventually(
    "agent ui prints a link",
    async () => /http:\S+login=\S+(?=\n)/.exec((await host.exec(`cat /run/${name}.out`)).stdout)?.[0],
  );
}

export const browserOn = (host: Host) => launchBrowser(host.outsidePid(1));
