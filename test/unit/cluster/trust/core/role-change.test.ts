/** Random orders of the steps of role changes, with repeats, on three hosts. */
import fc from "fast-check";
import { test } from "tap";
import { highestFormat } from "../../../../../src/base/format.ts";
import { TrustError } from "../../../../../src/cluster/trust/core/errors.ts";
import { certificateIdOf } from "../../../../../src/cluster/trust/core/records.ts";
import {
  certificateIdsOf,
  committed,
  isArriving,
  roleOfCertificate,
  serverIdsOf,
  withCertificateId,
  withProblem,
  withRequest,
} from "../../../../../src/cluster/trust/core/role-change.ts";

const names = ["a", "b", "c"];
const kinds = ["server", "worker", "certify", "decline", "commit", "check in"];
const steps = fc.array(fc.tuple(fc.constantFrom(...names), fc.constantFrom(...kinds)), {
  minLength: 30,
  maxLength: 200,
});

class World {
  records = new Map(
    names.map((name) => [name, { name, id: name, role: name === "a" ? "server" : "worker" }]),
  );
  /** The certificates on each host's disk. */
  held = new Map(names.map((name) => [name, { own: name, next: undefined }]));
  /** The IDs of server certificates that are on no deny list. */
  serverIds = new Set(["a"]);
  commits = 0;
  #ids = 0;

  step(name: string, kind: string): void {
    const host = this.records.get(name);
    const held = this.held.get(name);
    const hosts = [...this.records.values()];
    const facts = { format: highestFormat, hosts: hosts.map((each) => ({ ...each, state: "up" })) };
    if (kind === "server" || kind === "worker")
      this.records.set(name, withRequest({ hosts }, { name, role: kind, keepsKeys: true }, facts));
    if (kind === "decline") this.records.set(name, withProblem(host, "no port"));
    if (kind === "certify") {
      const certified = withCertificateId(host, `id${++this.#ids}`);
      this.records.set(name, certified);
      held.next = certified.roleChange.certificateId;
      if (certified.roleChange.role === "server") this.serverIds.add(held.next);
    }
    if (kind === "commit") {
      if (roleOfCertificate(host, held.next) === "worker" && !isArriving(host))
        this.serverIds.delete(certificateIdOf(host));
      this.records.set(name, committed(host));
      this.commits++;
    }
    if (kind === "check in" && isArriving(host)) {
      this.held.set(name, { own: held.next, next: undefined });
      this.records.set(name, { ...host, roleChange: undefined });
    }
  }

  get isSound(): boolean {
    const hosts = [...this.records.values()];
    const canConnect = (host) =>
      Object.values(this.held.get(host.name)).some((id) => certificateIdsOf(host).includes(id));
    const revocable = hosts.flatMap(serverIdsOf);
    return (
      hosts.some(
        ({ role, roleChange }) =>
          role === "server" && !(roleChange?.role === "worker" && !roleChange.problem),
      ) &&
      hosts.every(canConnect) &&
      [...this.serverIds].every((id) => revocable.includes(id))
    );
  }
}

test("a server always stays, no host is locked out, and a removal would revoke every server certificate", async (t) => {
  let commits = 0;
  fc.assert(
    fc.property(steps, (sequence) => {
      const world = new World();
      for (const [name, kind] of sequence) {
        try {
          world.step(name, kind);
        } catch (error) {
          if (!(error instanceof TrustError)) throw error;
        }
        if (!world.isSound) return false;
      }
      commits += world.commits;
      return true;
    }),
    { numRuns: 300 },
  );
  t.ok(commits > 50, `${commits} changes were committed`);
});
