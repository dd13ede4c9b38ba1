/** `--discovery-srv`: the client ports that a domain names in its SRV records (etcd.md 17.3). */
import { resolveSrv } from "node:dns/promises";
import { messageOf } from "../../../base/errors.ts";
import { CtlError, exitCode } from "./exit.ts";

/** Those with TLS first. Throws CtlError where the domain names none. */
export async function discovered(domain: string, suffix: string, insecure: boolean): Promise<string[]> {
  const service = (name: string): string => `_${name}${suffix === "" ? "" : `-${suffix}`}._tcp.${domain}`;
  const asked = [
    { scheme: "https", name: service("etcd-client-ssl") },
    ...(insecure ? [{ scheme: "http", name: service("etcd-client") }] : []),
  ];
  const answers = await Promise.allSettled(asked.map(({ name }) => resolveSrv(name)));
  const endpoints = answers.flatMap((answer, i) =>
    answer.status === "fulfilled"
      ? answer.value
          .sort((a, b) => a.priority - b.priority || b.weight - a.weight)
          .map(({ name, port }) => `${asked[i]!.scheme}://${name.replace(/\.$/, "")}:${port}`)
      : [],
  );
  if (endpoints.length > 0) return endpoints;
  const problems = answers.flatMap((answer, i) =>
    answer.status === "rejected" ? [`lookup ${asked[i]!.name}: ${messageOf(answer.reason)}`] : [],
  );
  throw new CtlError(exitCode.failed, `dns lookup errors: ${problems.join(" and ") || "no records"}`);
}
