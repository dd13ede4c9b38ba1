/** The first start of a joining server: it has itself added as a learner, and records the member that it was given. */
import { ClusterId, MemberId } from "../../../base/ids.ts";
import type { Clock, Logger } from "../../../base/ports.ts";
import { sleep } from "../../../base/sleep.ts";
import { inspect, openDataDirectory } from "../../../store/storage/data-dir/data-directory.ts";
import { TrustError } from "../core/errors.ts";
import type { Enrolled } from "../core/messages.ts";
import { clientUrlOf } from "../core/records.ts";
import { callAny } from "../host/call.ts";
import type { HostFiles, HostSettings } from "../host/host-files.ts";

const attemptsMax = 30;
const pauseMs = 500;

/** Does nothing if the data directory already holds a member. Throws TrustError or DataDirError. */
export async function enroll(
  { name, address, servers }: HostSettings,
  { files, clock, logger }: { readonly files: HostFiles; readonly clock: Clock; readonly logger: Logger },
): Promise<void> {
  if ((await inspect(files.dataDir)) !== null) return;
  const others = servers.filter((url) => url !== clientUrlOf(address));
  if (others.length === 0) {
    const advice = "run agent reset --force, then restore a backup with agent init --from-snapshot";
    throw new TrustError(
      "trust.conflict",
      `${files.dataDir} has lost the data of the cluster's only server; ${advice}`,
    );
  }
  const call = {
    method: "POST",
    path: "/self/member",
    body: {},
    tls: files.dialing(logger),
    timeoutMs: 10_000,
  } as const;
  let enrolled: Enrolled | undefined;
  for (let attempt = 1; enrolled === undefined; attempt++) {
    enrolled = await callAny<Enrolled>(others, call).catch(async (error: unknown) => {
      if (!(error instanceof TrustError) || error.code !== "trust.unavailable" || attempt === attemptsMax)
        throw error;
      if (attempt === 1) logger.warn({ error }, "failed to become a member; retrying");
      await sleep(clock, pauseMs);
      return undefined;
    });
  }
  const members = enrolled.members.map((member) => ({ ...member, id: MemberId(BigInt(`0x${member.id}`)) }));
  const directory = await openDataDirectory(files.dataDir, {
    clusterId: ClusterId(BigInt(`0x${enrolled.clusterId}`)),
    memberId: MemberId(BigInt(`0x${enrolled.memberId}`)),
    name,
    start: { joined: true, members },
  });
  await directory.close();
}
