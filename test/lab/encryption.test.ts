/** An encrypted overlay on a kernel without WireGuard: every path fails closed. `npm run kernel` covers kernels that have it. */
import tap, { test } from "tap";
import { encryptionProblem } from "../../src/network/host/wireguard/support.ts";
import { skipReason } from "./cluster.ts";
import { Lab } from "./hosts.ts";
import { attempt, eventually, footprintOf, overlayCarries, run } from "./secured-hosts.ts";

tap.setTimeout(600_000);

const rotationKey = "/coreos.com/network/key-rotation";
const skip =
  (await skipReason()) ?? ((await encryptionProblem()) === null && "needs a kernel without WireGuard");

test("hosts that cannot encrypt", { skip }, async (t) => {
  await using lab = await Lab.up(3);
  const [server, worker, spare] = lab.hosts;
  const rejects = async (host, command, message) => {
    const before = await footprintOf(host);
    t.match(await attempt(host, command), { code: 1, stderr: message }, command.slice(0, 25));
    t.equal(await footprintOf(host), before, "the host is unchanged");
  };
  // A running agent writes files of its own, so the footprint cannot show that nothing happened.
  const rejectsRotation = async (host, message) => {
    t.match(await attempt(host, "agent net rotate-keys"), { code: 1, stderr: message });
    t.equal(await run(server, `agent get ${rotationKey}`), "", "no rotation is requested");
  };
  const configure = (Type) =>
    run(server, `agent net config set '${JSON.stringify({ Network: "10.200.0.0/16", Backend: { Type } })}'`);

  await rejects(server, "agent init --encrypt", /cannot encrypt the overlay: .*modprobe wireguard/);
  t.match(await attempt(server, "agent init --encrypt --network off"), { code: 2 });
  const lan = server.ip.replace(/\d+\.\d+$/, "0.0/16");
  await rejects(
    server,
    `agent init --encrypt --network ${lan}`,
    /overlaps this host's route.*choose another range/,
  );
  await run(server, "agent init --network 10.200.0.0/16");
  const token = await run(server, "agent token create --role worker");
  await run(worker, `agent join ${token}`);
  await rejectsRotation(server, /the overlay is not encrypted/);

  // Only once both hosts have a lease does its deletion show that they have seen the new configuration.
  await overlayCarries(server, worker);
  await configure("wireguard");
  await eventually(
    "both leases are deleted",
    async () => (await run(server, "agent net leases")) === "no leases",
  );
  for (const host of [server, worker]) {
    t.match(await attempt(host, "agent net status"), {
      code: 1,
      stdout: /stays out of the encrypted overlay: .*modprobe wireguard/,
    });
    t.notMatch(await run(host, "ip link"), /flannel/);
    await eventually("the rules are installed", async () =>
      (await run(host, "nft list ruleset")).includes("unencrypted to 10.200.0.0/16"),
    );
  }
  await rejects(spare, `agent join ${token}`, /the cluster's overlay is encrypted, but .*modprobe wireguard/);
  await rejectsRotation(worker, /this host is a worker/);

  // This lease stands for a host with WireGuard. Nothing connects to its address.
  const publish = (letter) => {
    const lease = {
      PublicIP: worker.ip.replace(/\d+$/, "200"),
      BackendType: "wireguard",
      BackendData: { PublicKey: `${letter.repeat(42)}A=` },
    };
    return run(server, `agent put /coreos.com/network/subnets/10.200.200.0-24 '${JSON.stringify(lease)}'`);
  };
  const request = () => run(server, `agent get ${rotationKey} -w fields | grep ModRevision`);
  await publish("A");
  const late = await attempt(server, "agent net rotate-keys --timeout 1ms -o json");
  t.match(late, { code: 1, stderr: /no new key from [\d.]+200\./ });
  t.match(JSON.parse(late.stdout), { complete: false, hosts: [{ state: "pending" }] });
  const first = await request();
  const rotation = attempt(server, "agent net rotate-keys");
  await eventually("the rotation is requested", async () => (await request()) !== first);
  await publish("B");
  t.match(await rotation, { code: 0, stdout: /10\.200\.200\.0\/24 +rotated +BBB/ });

  await run(server, "agent snapshot save backup.db");
  await run(worker, "agent reset");
  t.notMatch(await run(worker, "nft list ruleset"), /argosy/, "reset removes the rules");
  await configure("vxlan");
  await run(spare, `agent join ${token}`);
  await overlayCarries(server, spare);
  t.match(await run(spare, "agent leave"), /has handed over its units/, "leave finds the local socket");

  await run(server, "agent reset --force");
  t.match(await attempt(server, "agent init --from-snapshot backup.db --new-ca --network off"), {
    code: 0,
    stderr: /warning: this host stays out of the snapshot's encrypted overlay/,
  });
});
