/** `agent ui`: runs until it is interrupted. */
import { once } from "node:events";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { errnoOf, messageOf } from "../../base/errors.ts";
import { escaping } from "../../base/printable.ts";
import { accessOf } from "../cluster-kind.ts";
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { failure, usageError } from "../errors.ts";
import { forSteps, wantsJson } from "../output.ts";
import { Logins, linkMinutes } from "./logins.ts";
import { DashboardProxy } from "./proxy.ts";

const defaultPort = 2390;
const connectionsMax = 256;

export const handleUi: Handler = async (given, terminal) => {
  const wanted = given.maybe("port");
  if (wanted !== undefined && (!/^\d{1,5}$/.test(wanted) || Number(wanted) > 65_535))
    throw usageError(`--port: "${wanted}" is not a port number from 0 to 65535`);
  const client = await connect(given, terminal);
  const { user, role } = await client.call("GET /argosy/v1/whoami");
  const logins = new Logins(() => performance.now());
  const proxy = new DashboardProxy(client, logins);
  const server = createServer((request, response) => void proxy.handle(request, response));
  server.on("upgrade", (request, socket, head) => void proxy.upgrade(request, socket, head));
  server.maxConnections = connectionsMax;
  const port = await listen(server, wanted);

  const printLink = (): void => {
    const url = `http://127.0.0.1:${port}/ui/#login=${logins.newCode()}`;
    terminal.out(wantsJson(given) ? `${JSON.stringify({ url, user, role })}\n` : `  ${url}\n\n`);
  };
  const steps = forSteps(given, terminal);
  steps.out(
    escaping`Serving the dashboard as ${user === null ? role : `${user} (${role})`}. This link works once, within ${String(linkMinutes)} minutes:\n\n`,
  );
  printLink();
  if (accessOf(given, terminal.environment) !== "credentials")
    steps.out(`From another machine, first run: ssh -L ${port}:127.0.0.1:${port} THIS-HOST\n`);
  steps.out("Press Enter for another link, or Ctrl-C to stop.\n");
  void (async () => {
    for await (const chunk of terminal.chunks()) if (chunk.includes(10)) printLink();
  })().catch(() => {
    // Without standard input there are no further links.
  });
  await Promise.race([once(process, "SIGINT"), once(process, "SIGTERM")]);
  return 0;
};

async function listen(server: Server, wanted: string | undefined): Promise<number> {
  try {
    await once(server.listen(Number(wanted ?? defaultPort), "127.0.0.1"), "listening");
    return (server.address() as AddressInfo).port;
  } catch (error) {
    if (wanted === undefined && errnoOf(error) === "EADDRINUSE") return listen(server, "0");
    throw failure(`cannot serve the dashboard (${messageOf(error)}); choose another port with --port`);
  }
}
