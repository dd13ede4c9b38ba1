/** Each fault of the lab has the effect that it promises, and ends. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import tap, { test } from "tap";
import { Drive } from "./drive.ts";
import { Lab, skipReason, until } from "./hosts.ts";

tap.setTimeout(600_000);

const skip = (await skipReason()) ?? false;

test("faults of a host and its drive", { skip }, async (t) => {
  await using lab = await Lab.up(2, { drives: [1] });
  const [host, plain] = lab.hosts;
  const write = (path, text) => `echo ${text} | dd of=${path} conv=fsync status=none`;
  const isBlocked = () =>
    until("a write blocks", async () => (await host.exec("pgrep -r D -x dd")).code === 0);

  await t.test("a power cut keeps only synced writes, and changes the boot ID", async (t) => {
    const bootId = () => host.must("cat /proc/sys/kernel/random/boot_id");
    const before = await bootId();
    await host.must(write("/synced", "kept"));
    host.write("/unsynced", "lost");
    await host.cutPower();
    await host.boot();
    t.equal(host.read("/synced"), "kept\n");
    t.equal((await host.exec("cat /unsynced")).stdout, "");
    t.not(await bootId(), before);
  });

  await t.test("a drive hangs until it resumes, or until the power is cut", async (t) => {
    await host.drive.hang();
    const writing = host.must(write("/late", "written"));
    await isBlocked();
    t.throws(() => host.read("/late"), { code: "ENOENT" });
    await host.drive.resume();
    await writing;
    await host.drive.hang();
    const lost = host.exec(write("/late", "lost"));
    await isBlocked();
    await host.cutPower();
    t.not((await lost).code, 0);
    await host.boot();
    t.equal(host.read("/late"), "written\n");
  });

  await t.test("a drive fills", async (t) => {
    const megabyte = "dd if=/dev/zero of=/large bs=1M count=1 conv=fsync";
    const free = await host.drive.fill();
    t.match((await host.exec(megabyte)).stderr, "No space left on device");
    await free();
    t.equal((await host.exec(megabyte)).code, 0);
  });

  await t.test("a drive is read-only until the next boot", async (t) => {
    host.drive.makeReadOnly();
    t.match((await host.exec(write("/new", "text"))).stderr, "Read-only file system");
    t.equal(host.read("/synced"), "kept\n");
    await host.powerOff();
    await host.boot();
    t.equal((await host.exec(write("/new", "text"))).code, 0);
  });

  await t.test("a host returns from an earlier copy, and is replaced", async (t) => {
    host.write("/version", "1");
    const copy = await host.drive.save();
    await host.must(write("/version", "2"));
    await host.bootFrom(copy);
    t.equal(host.read("/version"), "1");
    await host.replace();
    t.throws(() => host.read("/version"), { code: "ENOENT" });
  });

  await t.test("a frozen host responds to pings and to nothing else", async (t) => {
    const resume = await host.freeze();
    t.equal((await plain.exec(`ping -c1 ${host.ip}`)).code, 0);
    t.equal((await host.exec("timeout 1 systemctl show --property=Version")).code, 124);
    resume();
    t.match(await host.must("systemctl show --property=Version"), "Version=");
  });

  await t.test("faults refuse any other file system", async (t) => {
    await t.rejects(plain.cutPower(), /h2 has no drive/);
    // On the host's drive, so that a broken guard harms nothing but this lab.
    const unmounted = new Drive(join(host.drive.path, "unmounted"));
    mkdirSync(unmounted.path);
    for (const fault of ["stop", "hang", "makeReadOnly", "fill", "save"])
      await t.rejects(async () => unmounted[fault](), /is not a mount of/, fault);
  });
});

test("faults of the network", { skip }, async (t) => {
  await using lab = await Lab.up(3, { init: "reaper" });
  const [h1, h2, h3] = lab.hosts;
  const replies = async (from, to, flags = "-c1") =>
    Number(/(\d+) received/.exec((await from.exec(`ping -q -W1 ${flags} ${to.ip}`)).stdout)[1]);

  // First, because a ping that waits for ARP during a cut arrives later, and would be counted.
  await t.test("a one-way link", async (t) => {
    const received = async (host) => Number(/^Icmp: (\d+)/m.exec(await host.must("cat /proc/net/snmp"))[1]);
    const before = [await received(h1), await received(h3)];
    const repair = await lab.cutOneWay(1, 3);
    await replies(h3, h1);
    t.same([await received(h1), await received(h3)], [before[0] + 1, before[1]]);
    await repair();
  });

  await t.test("a blocked port, beside another fault", async (t) => {
    // Nothing listens, so curl exits with 7 if the host responds, and with 28 if it does not.
    const connect = async (from, to, port, seconds = 60) =>
      (await from.exec(`curl --noproxy '*' -m ${seconds} ${to.ip}:${port}`)).code;
    const unblock = await lab.blockPort(2, "tcp", 80);
    const reconnect = await lab.cut(2, 3);
    t.same([await connect(h1, h2, 80, 1), await connect(h1, h2, 81), await connect(h2, h1, 80)], [28, 7, 7]);
    await unblock();
    t.equal(await connect(h1, h2, 80), 7);
    t.equal(await replies(h2, h3), 0, "the other fault remains");
    await reconnect();
  });

  await t.test("loss of large packets", async (t) => {
    const repair = await lab.loseLargePackets(2, 1400);
    const send = (to, bytes) => replies(h1, to, `-c1 -s${bytes - 28}`);
    t.same([await send(h2, 1400), await send(h2, 1401), await send(h3, 1500)], [1, 0, 1]);
    await repair();
    t.equal(await send(h2, 1500), 1);
  });

  await t.test("random loss", async (t) => {
    await lab.loseAtRandom(2, 30);
    // 49 % of the round trips succeed. The bounds are six standard deviations away.
    const count = await replies(h1, h2, "-c200 -i0.002");
    t.ok(count > 55 && count < 141, `${count} of 200 replies`);
    await lab.heal();
    t.equal(await replies(h1, h2, "-c20 -i0.002"), 20);
  });
});
