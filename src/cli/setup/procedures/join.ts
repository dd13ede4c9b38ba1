/** Joins this host to a secured cluster. A failed join is undone, and can be repeated with the same token. */

import { AgentError } from "../../../base/errors.ts";
import { highestFormat } from "../../../base/format.ts";
import { silent } from "../../../base/ports.ts";
import { agentVersion } from "../../../base/version.ts";
import type { AgentStatus } from "../../../cluster/status/document.ts";
import { TrustError } from "../../../cluster/trust/core/errors.ts";
import { type RoleFields, votersMax } from "../../../cluster/trust/core/records.ts";
import type { JoinToken } from "../../../cluster/trust/core/token.ts";
import { newKeyPair, signRejoin } from "../../../cluster/trust/host/ca.ts";
import { callHost, isCertificateRejected } from "../../../cluster/trust/host/call.ts";
import type { HostSettings } from "../../../cluster/trust/host/host-files.ts";
import { removeSshUser } from "../../../cluster/trust/host/ssh-user.ts";
import { setNatAddress } from "../../../network/host/nat-address.ts";
import { encryptionProblem } from "../../../network/host/wireguard/support.ts";
import { machineIdOf } from "../../../store/server/identity.ts";
import {
  addressBehind,
  assertHostFree,
  beginAttempt,
  deleteHostFiles,
  endAttempt,
} from "./data-directory.ts";
import { failure } from "./errors.ts";
import { checkHost } from "./host-checks.ts";
import { addressTowards, type FoundCluster, findCluster, isRevokedBy, requestJoin } from "./join-client.ts";
import type { SetupPorts } from "./ports.ts";
import { overlayProblem, tcpProblem } from "./reachability.ts";
import { removeService } from "./service.ts";
import {
  beginSetup,
  isUnfinished,
  reportOverlay,
  type Setup,
  type SetupOptions,
  startAndWait,
} from "./steps.ts";

export interface Joined extends RoleFields {
  readonly name: string;
  readonly dataDir: string;
  /** False if the host was already in the cluster. */
  readonly changed: boolean;
  readonly started: boolean;
  /** True for a started server that does not vote, because enough others do. */
  readonly isStandby: boolean;
}

export interface JoinOptions extends SetupOptions {
  readonly checksNetwork: boolean;
  /** Joins even if the overlay then sends plain text over a public path. */
  readonly allowsUnencrypted: boolean;
}

/** Throws AgentError. */
export async function joinCluster(
  token: JoinToken,
  options: JoinOptions,
  ports: SetupPorts,
): Promise<Joined> {
  const setup = await beginSetup(options, ports);
  const { files, progress } = setup;
  const existing = files.settings();
  progress.working("Contacting the cluster");
  const found = await findCluster(token);
  const result = ({ name, role, isWitness }: HostSettings, changed: boolean): Joined => ({
    name,
    role,
    ...(isWitness && { isWitness }),
    dataDir: files.dataDir,
    changed,
    started: changed && setup.withService,
    isStandby: false,
  });
  if (existing && existing.cluster !== found.cluster)
    throw failure(
      `this host is ${existing.role} ${existing.name} of another cluster than the token's; run agent reset first`,
    );
  const standing = existing && (await callAsHost(setup, found, "GET"));
  if (standing instanceof TrustError) throw standing;
  const isAccepted = existing !== null && standing === "done";
  if (isAccepted && !isUnfinished(setup)) {
    if (setup.opensFirewall)
      progress.note(
        "warning: --open-firewall has no effect on a host that has joined; run agent net firewall --apply",
      );
    return result(existing, false);
  }
  const problem = found.isEncrypted && !token.isWitness ? await encryptionProblem() : null;
  if (problem !== null)
    throw failure(
      `the cluster's overlay is encrypted, but ${problem}; then repeat agent join with the same token`,
    );
  const isNew = existing === null || isUnfinished(setup);
  const settings = isAccepted ? existing : await obtainIdentity({ setup, options, token, found, existing });
  progress.note(`Received a ${settings.role} certificate for ${settings.name} at ${settings.address}`);
  const needsRules = await checkHost(setup);
  if (!setup.withService) {
    await endAttempt(files);
    return result(settings, true);
  }
  const notChecked = (error: unknown): null => {
    if (!(error instanceof AgentError)) throw error;
    progress.note(
      `warning: failed to check that the cluster reaches this host: ${error.message}; run agent doctor`,
    );
    return null;
  };
  const check = async (find: () => Promise<string | null>, isFatal: boolean): Promise<void> => {
    const problem = options.checksNetwork ? await find().catch(notChecked) : null;
    if (problem !== null && isFatal) throw failure(`${problem}. To join anyway, pass --skip-network-check`);
    if (problem !== null) progress.note(`warning: ${problem}`);
  };
  let status: AgentStatus;
  try {
    // The command that adds the rules needs a host that has joined, and a host that has joined before may have data.
    await check(() => tcpProblem(setup, found.servers), isNew && !isAccepted && !needsRules);
    status = await startAndWait({ ...setup, name: settings.name });
  } catch (error) {
    if (isNew) await withdraw(setup, found);
    throw error;
  }
  await endAttempt(files);
  // The host is a member now, and its overlay starts to work as soon as the port is opened.
  if (!settings.isWitness && (await reportOverlay(setup)))
    await check(() => overlayProblem(setup, found.servers), false);
  // This server may not have applied its own promotion yet, so the other voters are counted.
  const voters = status.members.filter(({ name, isLearner }) => name !== settings.name && !isLearner);
  return { ...result(settings, true), isStandby: settings.role === "server" && voters.length >= votersMax };
}

/** Makes a request with this host's certificate. A server closes the connection if it rejects that. */
async function callAsHost(
  { files }: Setup,
  { servers }: FoundCluster,
  method: "GET" | "DELETE",
): Promise<"done" | "rejected" | TrustError> {
  let outcome: "rejected" | TrustError = "rejected";
  let isRejected = false;
  for (const url of servers) {
    try {
      await callHost(url, { method, path: "/self", tls: files.dialing(silent), timeoutMs: 15_000 });
      return "done";
    } catch (error) {
      if (!(error instanceof TrustError)) throw error;
      // A wrong guess at GET only leads to asking with the token; after DELETE the host's data is deleted.
      isRejected ||= method === "GET" ? isCertificateRejected(error) : await isRevokedBy(url, files);
      outcome = error;
    }
  }
  return isRejected ? "rejected" : outcome;
}

interface Application {
  readonly setup: Setup;
  readonly options: JoinOptions;
  readonly token: JoinToken;
  readonly found: FoundCluster;
  /** Of a host whose certificate the cluster no longer accepts. */
  readonly existing: HostSettings | null;
}

/** A worker that has joined before keeps its data and its running units. Nothing is deleted until a server has accepted the token. */
async function obtainIdentity({
  setup,
  options,
  token,
  found,
  existing,
}: Application): Promise<HostSettings> {
  const { files } = setup;
  const wasUnfinished = isUnfinished(setup);
  const isReturningWorker = existing?.role === "worker" && token.role === "worker";
  if (existing && !isReturningWorker && (!wasUnfinished || existing.isFounder)) {
    const advice =
      "if it has only been off for long, start its agent, which renews the certificate; otherwise run agent reset first";
    throw failure(
      `this host is ${existing.role} ${existing.name}, but the cluster does not accept its certificate; ${advice}`,
    );
  }
  const name = options.name ?? existing?.name ?? setup.name;
  const address = options.advertise ?? existing?.address ?? (await addressTowards(found));
  const isSame = address === existing?.address;
  const localAddress = isSame
    ? existing.localAddress
    : await addressBehind(address, () => addressTowards(found));
  if (!isSame) await assertHostFree(files, token.role, localAddress ?? address);

  const attempt = await beginAttempt(files);
  const { privateKey, publicKey } = newKeyPair();
  const machineId = machineIdOf(files.dataDir);
  const request = {
    token: token.id,
    secret: token.secret,
    attempt,
    name,
    address,
    machineId,
    version: agentVersion,
    knownFormat: highestFormat,
    publicKey,
    ...(options.allowsUnencrypted && { allowsUnencrypted: true }),
    ...(isReturningWorker && {
      certificate: files.certificate().toString(),
      signature: signRejoin(publicKey, files.identity()),
    }),
  };
  const joined = await requestJoin(found, request).catch(async (error: unknown) => {
    // Without a response the host may have been added, and only this attempt can repeat the request.
    const mayHaveJoined = error instanceof AgentError && error.code === "trust.unavailable";
    if (!existing) await deleteHostFiles(files);
    if (!wasUnfinished && !mayHaveJoined) await endAttempt(files);
    throw error;
  });
  if (!isReturningWorker) {
    if (setup.withService) await removeService(files.dataDir);
    await deleteHostFiles(files, { keepsMachineId: true });
  }
  const settings: HostSettings = {
    format: 1,
    cluster: joined.cluster,
    name,
    role: joined.role,
    isWitness: token.isWitness,
    address,
    localAddress,
    servers: joined.servers,
  };
  if (joined.clusterKey) await files.writeClusterKey(joined.clusterKey);
  await files.writeAuthorities(joined.authorities);
  await files.writeIdentity(joined.certificate, privateKey);
  await files.writeSettings(settings);
  if (isReturningWorker && !wasUnfinished) await endAttempt(files);
  return settings;
}

/** The attempt's secret stays, so that the same server token can be used again from this host. */
async function withdraw(setup: Setup, found: FoundCluster): Promise<void> {
  const { progress, files } = setup;
  // First, while this host can still vote if it was promoted at the last moment.
  if ((await callAsHost(setup, found, "DELETE")) instanceof TrustError) {
    progress.note(
      "warning: could not withdraw this host from the cluster; repeat agent join, or run agent reset",
    );
    return;
  }
  await removeService(files.dataDir);
  await setNatAddress(null);
  await removeSshUser(found.cluster);
  await deleteHostFiles(files);
  progress.note("Undid the join; you can repeat it with the same token");
}
