/** `agent credentials`. The private key is created here and never sent. */

import { hash, X509Certificate } from "node:crypto";
import { accessSync, constants, existsSync, realpathSync, statSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { checkedGrant } from "../../cluster/trust/core/grant.ts";
import { identityOf } from "../../cluster/trust/core/identity.ts";
import type { CredentialView, Issued } from "../../cluster/trust/core/messages.ts";
import { type CredentialRole, checkedName } from "../../cluster/trust/core/records.ts";
import { checkedSshKey, sshKeyBytesMax, sshUser } from "../../cluster/trust/core/ssh-access.ts";
import { newKeyPair } from "../../cluster/trust/host/ca.ts";
import { writePrivateFile } from "../../cluster/trust/host/host-files.ts";
import { readOrEmpty } from "../../host/read-file.ts";
import { resolveLinks } from "../../host/replace-file.ts";
import type { Arguments, Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { credentialsInUse, fieldOf, routeOf, variablePath, withRoute } from "../context/credentials-file.ts";
import { chosenRoute, parseRoute, type SshRoute } from "../context/ssh-route.ts";
import { credentialsText } from "../default-connection.ts";
import { durationMs } from "../duration.ts";
import { failure, usageError } from "../errors.ts";
import { show, showList, timeText } from "../output.ts";
import { readSecret } from "../setup/host.ts";
import type { Terminal } from "../terminal.ts";
import { showEach } from "../unit/each.ts";
import { grantRequestOf, grantText } from "./grant.ts";

export const handleCreate: Handler = async (given, terminal) => {
  const name = checkedName(given.text("name"));
  const prefix = given.maybe("prefix");
  const roles = [
    given.maybe("role"),
    prefix === undefined ? undefined : "application",
    given.flag("existing-user") ? "existing" : undefined,
  ];
  const [role, ...others] = roles.filter((each) => each !== undefined);
  if (role === undefined || others.length > 0)
    throw usageError("agent credentials create: pass exactly one of --role, --prefix and --existing-user");
  const { blocksLinkLocal: _blocksLinkLocal, ...grant } = checkedGrant(role, grantRequestOf(given)) ?? {};
  const out = await outputOf(given, name, role);
  if (filesOf(out, role).some(existsSync))
    throw failure(`${out} already holds credentials; remove it, or choose another path with --out`);
  const client = await connect(given, terminal);
  const linkLocal = given.flag("allow-link-local") && { allowLinkLocal: true };
  await obtain({ given, terminal, out }, (signing) =>
    client.call("POST /argosy/v1/credentials", {
      body: { name, role: role as CredentialRole, prefix, ...grant, ...linkLocal, ...signing },
    }),
  );
  return 0;
};

export const handleRenew: Handler = async (given, terminal) => {
  const name = checkedName(given.text("name"));
  const client = await connect(given, terminal);
  const { credentials } = await client.call("GET /argosy/v1/credentials");
  const known = credentials.find((each) => each.name === name);
  if (!known) throw failure(`there are no credentials named ${name}; see agent credentials list`);
  const path = given.maybe("out") ?? ownFile(name, given);
  await obtain(
    { given, terminal, out: await outputOf(given.with({ out: path }), name, known.role) },
    (body) => client.call("POST /argosy/v1/credentials/:name/certificate", { params: { name }, body }),
  );
  return 0;
};

/** The file of the credentials in use, if they are those of `name`. */
function ownFile(name: string, given: Arguments): string | undefined {
  const file = given.maybe("credentials") === variablePath ? null : credentialsInUse(given, {});
  const isOwn = file && identityOf(new X509Certificate(file.text).subject)?.name === name;
  return isOwn ? realpathSync(file.path) : undefined;
}

/** A file that is replaced keeps its route. A new one gets the caller's. */
function knownRoute(out: string, given: Arguments, { environment }: Terminal): SshRoute | null {
  const isReplaced = existsSync(out) && statSync(out).isFile();
  return isReplaced
    ? parseRoute(fieldOf(readOrEmpty(out), "ssh"), out)
    : routeOf(credentialsInUse(given, environment));
}

export const handleList: Handler = async (given, terminal) => {
  const client = await connect(given, terminal);
  const { credentials } = await client.call("GET /argosy/v1/credentials");
  return showList(given, terminal, credentials, {
    NAME: ({ name }) => name,
    ROLE: (each) => {
      const detail = each.projects && grantText(each);
      return detail ? `${each.role} (${detail})` : each.role;
    },
    PREFIX: ({ prefix }) => prefix ?? "",
    EXPIRES: ({ expires, caRetired }) => (caRetired ? "invalid (CA retired)" : timeText(expires)),
    ...(credentials.some(({ sshKey }) => sshKey) && {
      "SSH KEY": ({ sshKey }: CredentialView) => fingerprintOf(sshKey),
    }),
  });
};

export const handleRevoke: Handler = async (given, terminal) => {
  const client = await connect(given, terminal);
  return showEach(given.list("name").map(checkedName), { given, terminal }, async (name) => {
    await client.call("DELETE /argosy/v1/credentials/:name", { params: { name } });
    return { text: `Revoked the credentials of ${name}`, json: { name } };
  });
};

/** As `ssh-keygen -l` prints it. */
function fingerprintOf(key: string | undefined): string {
  return key
    ? `SHA256:${hash("sha256", Buffer.from(key.split(" ")[1]!, "base64"), "base64").replace("=", "")}`
    : "";
}

const isForApplication = (role: string): boolean => role === "application" || role === "existing";

function filesOf(out: string, role: string): string[] {
  return isForApplication(role) ? ["ca.pem", "cert.pem", "key.pem"].map((name) => join(out, name)) : [out];
}

/** Checked before the cluster is asked, since a key that cannot be saved is lost. */
async function outputOf(given: Arguments, name: string, role: string): Promise<string> {
  const out = resolve(given.maybe("out") ?? (isForApplication(role) ? name : `${name}.credentials`));
  await resolveLinks(isForApplication(role) ? out : dirname(out));
  const found = existsSync(out) ? statSync(out) : undefined;
  if (found && (isForApplication(role) ? !found.isDirectory() : !found.isFile()))
    throw failure(
      `${out} is not a ${isForApplication(role) ? "directory" : "regular file"}; choose another path with --out`,
    );
  const directory = found?.isDirectory() ? out : dirname(out);
  try {
    accessSync(directory, constants.W_OK);
  } catch {
    throw failure(`${directory} does not exist or is not writable; choose another path with --out`);
  }
  return out;
}

async function obtain(
  { given, terminal, out }: { given: Arguments; terminal: Terminal; out: string },
  sign: (request: { publicKey: string; sshKey?: string; ttlMs: number }) => Promise<Issued & CredentialView>,
): Promise<void> {
  const { privateKey, publicKey } = newKeyPair();
  const ttlMs = durationMs("ttl", given.text("ttl"));
  const isNew = !existsSync(out);
  const known = knownRoute(out, given, terminal);
  const chosen = chosenRoute(given.maybe("ssh"), known);
  const keyFile = given.maybe("ssh-key");
  const sshKey =
    keyFile !== undefined &&
    checkedSshKey(await readSecret("ssh-key", keyFile, terminal, 4 * sshKeyBytesMax));
  const issued = await sign({ publicKey, ttlMs, ...(sshKey && { sshKey }) });
  const usesOwnKey = issued.sshKey && !given.maybe("ssh") && (isNew || sshKey);
  const route = usesOwnKey ? chosenRoute(sshUser, known) : chosen;
  const { name, role, certificate, authorities, servers, expires } = issued;
  const paths = filesOf(out, role);
  const texts = isForApplication(role)
    ? [authorities.join(""), certificate, privateKey]
    : [withRoute(credentialsText(issued, privateKey), route)];
  for (const [at, file] of paths.entries()) await writePrivateFile(file, texts[at]!);
  if (isNew && known && route === known && !isForApplication(role))
    terminal.complain(
      `agent: note: ${out} uses your own ssh login; to give its holder one that reaches only the API, run agent credentials renew ${name} --ssh-key FILE`,
    );
  const [ca, cert, key] = paths;
  const usage = isForApplication(role)
    ? `etcdctl --endpoints ${servers.join()} --cacert ${ca} --cert ${cert} --key ${key} endpoint status`
    : role === "metrics"
      ? `curl --cacert ${out} --cert ${out} ${servers[0]}/metrics`
      : `agent ${role === "deployer" ? "service list" : "status"} --credentials ${out}`;
  show(
    given,
    terminal,
    { name, role, files: paths, endpoints: servers, expires },
    () =>
      `Wrote the credentials of ${name} (${role}) to ${out}. They expire at ${timeText(expires)}. Try:\n\n  ${usage}\n`,
  );
}
