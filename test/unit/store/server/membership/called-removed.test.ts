/** What a member does that is told by another that it was removed (src/store/server/membership/membership.ts). */
import { test } from "tap";
import { MemberId } from "../../../../../src/base/ids.ts";
import {
  Membership,
  type MembershipModules,
  type MembershipOptions,
} from "../../../../../src/store/server/membership/membership.ts";

function ended(leader: MemberId | null): boolean {
  let isEnding = false;
  const modules = {
    shell: { leader },
    clock: {
      now: () => 0,
      at() {
        isEnding = true;
        return { cancel() {} };
      },
    },
    logger: { error() {} },
  } as unknown as MembershipModules;
  const options = { self: MemberId(2n) } as unknown as MembershipOptions;
  new Membership(options, modules).calledRemoved();
  return isEnding;
}

test("it ends, unless it has a leader: a member that was forced to be alone must not bring down the others", async (t) => {
  t.equal(ended(null), true);
  t.equal(ended(MemberId(2n)), false, "it leads");
  t.equal(ended(MemberId(3n)), false, "it follows");
});
