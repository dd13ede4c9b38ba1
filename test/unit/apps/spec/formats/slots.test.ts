/** The sharing of a volume, and Swarm's template for the slot. */
import { test } from "tap";
import { settingsOf, settingsOptions } from "../../../../../src/apps/spec/model/replica-unit.ts";
import { compose, quadlet, read } from "./files.ts";

const declared = (keys: string, mount = "v:/v") =>
  compose(`volumes: ["${mount}"]`, `volumes:\n  v: {${keys}}`);
const volumeFile = (text: string) => ({ ...quadlet("Volume=v.volume:/v"), "v.volume": text });

test("each way to state the sharing", async (t) => {
  for (const kind of ["shared", "per-replica"])
    for (const files of [
      declared(`x-argosy: {Sharing: ${kind}}`),
      declared(`external: true, x-argosy: {Sharing: ${kind}}`),
      declared("", `v:/v:ro,sharing=${kind}`),
      declared("", `./uploads:/v:sharing=${kind}`),
      volumeFile(`[Volume]\n[X-Deploy]\nSharing=${kind}`),
      quadlet(`Mount=source=v,target=/v,sharing=${kind}`),
      quadlet(`[X-Deploy]\nVolume=v:/v:sharing=${kind}`),
    ])
      t.equal((await read(t, files)).specs?.[0].volumes[0].sharing, kind, JSON.stringify(files));
  t.notOk("sharing" in (await read(t, declared(""))).specs[0].volumes[0], "the leader applies the default");
});

test("bad, misplaced and conflicting values", async (t) => {
  for (const [files, message] of [
    [
      declared("x-argosy: {Sharing: yes}"),
      /line 4: volumes.v.x-argosy.Sharing: expected shared or per-replica/,
    ],
    [declared("x-argosy: {sharing: shared}"), /did you mean Sharing/],
    [declared("x-argosy: shared"), /line 4: .*expected a mapping/],
    [declared("external: true, name: '{{.Service.Name}}'", "v:/v"), /would be the same for all services/],
    [
      {
        "compose.yaml":
          "services: {a: {image: a, volumes: [v:/v]}, b: {image: a, volumes: [v:/v]}}\nvolumes: {v: {name: '{{.Service.Name}}'}}",
      },
      /declare one volume for each/,
    ],
    [declared("", "/srv/{{.Task.Slot}}:/v:sharing=shared"), /both .Task.Slot and sharing=/],
    [declared("", "v:/v:sharing="), /expected shared or per-replica/],
    [declared("x-argosy: {Sharing: shared}", "v:/v:sharing=per-replica"), /both shared and per-replica/],
    [compose("volumes: [{source: v, target: /v, x-argosy: {Sharing: shared}}]"), /move it to the volume/],
    [
      compose(["volumes: ['v:/v:sharing=shared']", "volumes: ['v:/v:sharing=per-replica']"]),
      /line 3: the volume v is per-replica here, but shared in a/,
    ],
    [volumeFile("[X-Deploy]\nSharing=all"), /v.volume, line 2: Sharing: expected shared or per-replica/],
    [volumeFile("[Volume]\nSharing=shared"), /belongs in the section \[X-Deploy\]/],
  ])
    t.match((await read(t, files)).said, message);
});

test("the host expands .Task.Slot where Swarm does", async (t) => {
  const keys = `hostname: "n{{.Task.Slot}}", command: ["{{.Task.Slot}}"], volumes: ["v:/v", "/srv/{{ .Task.Slot }}:/srv"],
    environment: {ID: "{{.Service.Name}}-{{ .Task.Slot }}", OWN: "{{ .Service.Name }}"}`;
  const {
    specs: [spec],
  } = await read(t, compose(keys, "volumes: {v: {name: 'v-{{.Task.Slot}}'}}"));
  const needs = Object.entries({ Service: "a", Slot: "2" }).map(([name, value]) => ({
    section: "X-Replica",
    name,
    value,
  }));
  const onHost = (settings) => settingsOf([...needs, ...settingsOptions(settings)]);
  t.has(onHost(spec), {
    slot: 2,
    container: {
      hostName: "n2",
      command: ["{{.Task.Slot}}"],
      environment: [{ value: "a-2" }, { value: "{{ .Service.Name }}" }],
    },
    volumes: [
      { source: "v", sharing: "per-replica" },
      { source: "/srv/2", create: undefined, sharing: "per-replica" },
    ],
    rollout: { order: "stop-first" },
  });
  t.ok(spec.container.expandsSlot);
  const { expandsSlot: _, ...container } = spec.container;
  t.same(
    onHost({ ...spec, container }).container,
    container,
    "a version of an earlier release keeps its text",
  );
});

test("Quadlet files with several replicas share a volume that is stated to be shared", async (t) => {
  const { specs } = await read(t, {
    ...quadlet("Volume=v:/v:sharing=shared\n[X-Deploy]\nReplicas=2"),
    ...quadlet("Volume=v:/v", "b"),
  });
  t.same(
    specs.map(({ volumes }) => volumes[0].owner),
    ["a", "a"],
  );
});
