/** A container keeps the disk of the only server, h1, full to the last byte. h2 is a worker. */
import tap, { test } from "tap";
import { skipReason } from "./cluster.ts";
import { Lab, until } from "./hosts.ts";
import { imagesSkipReason, installImages } from "./images.ts";
import { attempt, run } from "./secured-hosts.ts";

tap.setTimeout(600_000);

const smallDisk = `mkdir -p /srv/disk; mount -t tmpfs -o size=160m disk /srv/disk
  for name in argosy argosy-volumes; do
    mkdir -p -m 700 /srv/disk/$name /var/lib/$name; mount --bind /srv/disk/$name /var/lib/$name
  done`;

const writer = `[Container]
Image=localhost/app
User=0
Exec=sh -c 'trap exit TERM; while sleep 0.1; do cat /dev/zero >>/data/fill/big; done 2>/dev/null'
Volume=data:/data
[X-Deploy]
Health=exec true
HealthyFor=200ms
DrainFor=0
`;

const skip = (await skipReason()) ?? (await imagesSkipReason()) ?? false;

test("commands that free space work on a full disk, and writes resume", { skip }, async (t) => {
  await using lab = await Lab.up(2);
  const [h1, h2] = lab.hosts;
  const agent = (words: string) => run(h1, `agent ${words}`);
  const put = () => attempt(h1, "agent put key value");
  const recovers = () => until("writes resume", async () => (await put()).code === 0);
  async function fill(): Promise<void> {
    await agent("exec writer -- mkdir /data/fill");
    await until("writes are rejected", async () => (await put()).stderr.includes("space exceeded"));
  }

  await installImages(lab.hosts, ["app"]);
  await run(h1, `${smallDisk}; agent init; mkdir -m 751 in; touch in/file; chown 70:71 in`);
  await run(h2, `agent join ${await agent("token create --role worker")}`);
  await agent("volume import other/data in --to h1");
  await agent("volume export other/data out");
  await agent("volume import writer/data out --to h1");
  h1.write("/root/writer.container", writer);
  await agent("deploy writer.container");
  t.equal(await agent("exec writer -- stat -c %u:%g:%a /data"), "70:71:751", "an export keeps the root");

  await fill();
  await agent("exec writer -- sh -c 'mv /data/fill /data/old; rm -r /data/old'");
  await recovers();

  await fill();
  t.match(await attempt(h1, "agent service restart writer"), { code: 1, stderr: "is full" });
  t.match(await attempt(h1, "agent volume import other/data in"), { code: 1, stderr: "volumes is full" });
  await agent("volume move other/data --to h2");
  await agent("volume remove other/data --copy 1 --confirm other/data");
  await agent("service scale writer 0");
  await agent("service remove writer");
  await agent("volume remove writer/data --confirm writer/data");
  await recovers();
});
