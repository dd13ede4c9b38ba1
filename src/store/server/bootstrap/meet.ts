/** A new member registers and waits until its cluster is complete. */

import { backoffMs } from "../../../base/backoff.ts";
import { messageOf } from "../../../base/errors.ts";
import type { Logger } from "../../../base/ports.ts";
import { BootstrapError } from "./errors.ts";
import type { Registration, Registry } from "./registry.ts";

/** What this host remembers of a registration (store/storage/data-dir/registered-file.ts). */
export interface Memory {
  says(id: string): Promise<boolean>;
  write(id: string): Promise<void>;
}

export interface MeetModules {
  readonly memory: Memory;
  readonly registry: Registry;
  readonly pause: (ms: number) => Promise<void>;
  readonly logger: Logger;
}

const retryMs = { first: 500, max: 30_000 } as const;
const sizeMax = 1000;

/** The lines of all members, this one's among them. Waits for them, and for the registry, without end. Throws BootstrapError. */
export async function meet(own: Registration, modules: MeetModules): Promise<readonly string[]> {
  const { registry, memory, logger } = modules;
  const patiently = <Answer>(ask: () => Promise<Answer>): Promise<Answer> => untilAnswered(ask, modules);
  const size = sizeOf(registry, await patiently(() => registry.size()));
  const before = await patiently(() => registry.list());
  if (!before.some(({ id }) => id === own.id)) {
    assertRoom(registry, before, size);
    await memory.write(own.id);
    // False also where an earlier try came through and only its answer was lost.
    await patiently(() => registry.register(own));
  } else if (!(await memory.says(own.id))) throw registered(registry, own);
  for (let told = -1; ; ) {
    const members = (await patiently(() => registry.list())).slice(0, size);
    if (!members.some(({ id }) => id === own.id)) assertRoom(registry, members, size);
    if (members.length === size) return members.map(({ text }) => text);
    if (members.length !== told)
      logger.info({ found: members.length, size }, "waiting for the other members");
    told = members.length;
    await patiently(() => registry.changed());
  }
}

function sizeOf({ place }: Registry, text: string | null): number {
  const size = Number(text);
  if (text !== null && /^\d+$/.test(text) && size > 0 && size <= sizeMax) return size;
  const found = text === null ? "the cluster size is not set" : `invalid cluster size "${text}"`;
  throw new BootstrapError(`${found}; write the number of members to ${place}/_config/size`, {
    code: "bootstrap.no-token",
  });
}

function assertRoom({ place }: Registry, members: readonly Registration[], size: number): void {
  if (members.length < size) return;
  const first = members.slice(0, size);
  throw new BootstrapError(
    `the cluster at ${place} is full and does not include this member; use a new discovery token, or add the member with etcdctl member add`,
    { code: "bootstrap.full", members: first.flatMap(({ text }) => membersIn(text)) },
  );
}

/** `n1=http://a:2380,n1=http://b:2380`: one member, or none if it says something else. */
function membersIn(text: string): { name: string; peerUrls: string[] }[] {
  const pairs = text.split(",").map((part) => part.split("="));
  const urls = pairs.flatMap(([, url]) => (url === undefined ? [] : [url]));
  return urls.length === 0 ? [] : [{ name: pairs[0]![0]!, peerUrls: urls }];
}

function registered({ place }: Registry, { id }: Registration): BootstrapError {
  return new BootstrapError(
    `this member is already registered at ${place}, but its data is missing; check --data-dir. If it never started, delete ` +
      `${place}/${id} from the discovery service, or use a new discovery token on all members`,
    { code: "bootstrap.registered" },
  );
}

/** A registry that is away is asked again, ever more rarely. Throws what it says for good. */
async function untilAnswered<Answer>(ask: () => Promise<Answer>, modules: MeetModules): Promise<Answer> {
  for (let failures = 1; ; failures++) {
    try {
      return await ask();
    } catch (error) {
      if (error instanceof BootstrapError) throw error;
      const fields = { place: modules.registry.place, error: messageOf(error) };
      modules.logger.warn(fields, "discovery request failed; retrying");
      await modules.pause(backoffMs(retryMs, failures));
    }
  }
}
