/** `agent ca` and `agent recovery-key`. */

import { sleep } from "../../base/sleep.ts";
import { type AuthorityView, hostDownMs } from "../../cluster/trust/core/messages.ts";
import { systemClock as clock } from "../../host/clock.ts";
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { failure, usageError } from "../errors.ts";
import { show, timeText } from "../output.ts";

const rotationWaitMs = 60_000;

export function describeAuthority(view: AuthorityView): string {
  const { pin, expires, usersOfPrevious: users, rotatingRecoveryKey } = view;
  const exposed = view.exposed
    ? "A demoted server has known the keys. The leader replaces them once no earlier rotation is unfinished, and every server has started.\n"
    : "";
  const unsaved = view.hasUnsavedRecoveryKey
    ? "The recovery key is new. Run agent recovery-key, and store its output beside the old key, which earlier backups still need.\n"
    : "";
  const rotation = rotatingRecoveryKey
    ? "The leader is still encrypting the secrets with the new recovery key. This needs a quorum and free space in the store.\n"
    : "";
  const current = `CA sha256:${pin}, valid until ${timeText(expires)}\n${exposed}${rotation}${unsaved}`;
  if (users === null) return current;
  if (users.length === 0)
    return `${current}Nothing uses the previous CA any more; it is retired within seconds.\n`;
  return `${current}The previous CA stays trusted until these no longer use it:
${users.map((user) => `  ${user}\n`).join("")}Hosts renew by themselves when they are up. Let tokens expire, or revoke them. Credentials stay listed until
their old files expire: run agent credentials renew NAME, switch the clients to the new files, then run agent ca retire.
`;
}

export const handleStatus: Handler = async (given, terminal) => {
  const client = await connect(given, terminal);
  const view = await client.call("GET /argosy/v1/ca");
  return show(given, terminal, view, () => describeAuthority(view));
};

export const handleRotate: Handler = async (given, terminal) => {
  const client = await connect(given, terminal);
  let view = await client.call("POST /argosy/v1/ca/rotate");
  terminal.complain("Created a new CA; waiting for the hosts to renew their certificates");
  const end = clock.now() + 2 * hostDownMs;
  while (clock.now() < end && view.usersOfPrevious?.some((user) => user.startsWith("host "))) {
    terminal.progress?.(`Still using the previous CA: ${view.usersOfPrevious.join(", ")}`);
    await sleep(clock, 200);
    view = await client.call("GET /argosy/v1/ca");
  }
  return show(
    given,
    terminal,
    view,
    () => `${describeAuthority(view)}Take a new snapshot: earlier ones hold the previous CA.\n`,
  );
};

export const handleRetire: Handler = async (given, terminal) => {
  const client = await connect(given, terminal);
  const view = await client.call("POST /argosy/v1/ca/retire");
  return show(given, terminal, view, () => describeAuthority(view));
};

export const handleRecoveryKey: Handler = async (given, terminal) => {
  const word = given.maybe("rotate");
  if (word !== undefined && word !== "rotate")
    throw usageError("agent recovery-key: pass rotate to replace the key, or no argument to print it");
  const client = await connect(given, terminal);
  const { key } = await client.call(
    word ? "POST /argosy/v1/recovery-key/rotate" : "POST /argosy/v1/recovery-key",
  );
  const code = show(given, terminal, { key }, () => `${key}\n`);
  await terminal.sync?.();
  if (!word) return code;
  for (
    const end = clock.now() + rotationWaitMs;
    (await client.call("GET /argosy/v1/ca")).rotatingRecoveryKey;
    await sleep(clock, 200)
  ) {
    terminal.progress?.("Encrypting the secrets with the new key");
    if (clock.now() > end)
      throw failure(
        "the new recovery key is in use, but the old one still decrypts some data; check agent status and agent ca status",
      );
  }
  terminal.complain(
    "Replaced the recovery key. Take a new snapshot; earlier snapshots still need the old key.",
  );
  return code;
};
