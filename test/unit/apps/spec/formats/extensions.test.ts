/** Settings under a misspelt or misplaced key are errors. Other tools' extensions and anchors are not. */
import { test } from "tap";
import { compose, quadlet, read } from "./files.ts";

const route = "{Route: 'a.test:80'}";

test("a misspelt key", async (t) => {
  const keys =
    "x-argosi x-argossy X-Argosy x_argosy x-agrosy argosy xargosy x-Argosy x-argo x-argosy-settings";
  for (const key of keys.split(" "))
    for (const [files, line] of [
      [compose(`${key}: ${route}`), 2],
      [compose("", `${key}: {Standby: 1G}`), 3],
      [compose("volumes: [v:/v]", `volumes: {v: {${key}: {Sharing: shared}}}`), 3],
    ] as const)
      t.match((await read(t, files)).said, new RegExp(`line ${line}: .*${key}: .*did you mean x-argosy`));
});

test("a misplaced key", async (t) => {
  const cases = [
    ...["deploy", "build", "healthcheck", "labels", "logging", "extends", "x-argosy"].map(
      (key) =>
        [
          compose(`${key}: {x-argosy: ${route}}`),
          `line 2: services.a.${key}.x-argosy: it has no effect`,
        ] as const,
    ),
    [compose(`deploy: {x-argosi: ${route}}`), "move it to the service (services.NAME.x-argosy), as x-argosy"],
    [compose("labels: ['x-argosy.Route=a.test:80']"), "line 2: services.a.labels.x-argosy.Route: it has no"],
    [compose("x-argosy.Route: 'a.test:80'"), "did you mean x-argosy"],
    [compose("x-argosi: {rout: 'a.test:80'}"), "did you mean x-argosy"],
    [compose("x-argosy: {Standby: 1G}"), "move it to x-argosy at the top"],
    [
      compose("", "  x-argosy: {Standby: 1G}"),
      "line 3: services.x-argosy: it has no effect here; move it to the top",
    ],
    [compose("", "volumes: {x-argosy: {Standby: 1G}}"), "line 3: volumes.x-argosy: it has no effect"],
    [compose("", `networks: {n: {x-argosy: ${route}}}`), "line 3: networks.n.x-argosy: it has no effect"],
    [
      compose("", `x-argosy: ${route}`),
      "line 3: x-argosy.Route: it has no effect here; move it to the service",
    ],
    [compose("", `x-argosy: {a: ${route}}`), "line 3: x-argosy.a.Route: it has no effect"],
    [compose("", "x-argossy: &unused {Standby: 1G}"), "did you mean x-argosy"],
    [compose([`x-argosi: &r ${route}`, "x-argosy: *r"]), "line 2: services.a.x-argosi"],
    [
      { "c.yaml": `x-a: &a {x-argosi: ${route}}\nservices: {a: {<<: *a, image: app}}` },
      "line 1: services.a.x-argosi",
    ],
  ] as const;
  for (const [files, expected] of cases) t.match((await read(t, files)).said, expected);
});

test("overrides, include and extends", async (t) => {
  const other = `services:\n  b:\n    image: app\n    x-argosi: ${route}`;
  for (const files of [
    { ...compose(["", ""]), "other.yaml": other },
    { ...compose("", "include: [other.yml]"), "other.yml": other },
    { ...compose("extends: {file: other.yml, service: b}"), "other.yml": other },
  ])
    t.match((await read(t, files)).said, /other\.ya?ml, line 4: services.b.x-argosi/);
});

test("anchors and other extensions", async (t) => {
  const usedBy = (top: string) => ({ "c.yaml": `${top}\nservices: {a: {image: app, x-argosy: {<<: *d}}}` });
  for (const files of [
    compose("build: {context: ., args: {Network: mainnet}}"),
    ...["x-argosy-defaults", "x-argosy", "x-argos"].map((key) => usedBy(`${key}: &d ${route}`)),
    usedBy(`x-argosy: {web: &d ${route}}`),
    compose("x-argocd: {replicas: 2}, x-argo: {sync: true}, x-other: {Route: a, x-argosy: {Mode: b}}"),
    compose("environment: {ARGOSY: 'Mode=1x', X_ARGOSY_MODE: a}, labels: [argosy.mode=a]"),
    compose("", "  argosy: {image: app, volumes: [argosy:/v]}\nvolumes: {argosy: }"),
  ])
    t.equal((await read(t, files)).said, "");
});

test("unit and Quadlet files", async (t) => {
  const volume = (text: string) => ({ ...quadlet("Volume=v.volume:/v"), "v.volume": `[Volume]\n${text}` });
  const cases = [
    ...["X-Deplyo", "X-Argosy", "X-Deployment", "Deploy"].map(
      (name) => [quadlet(`[${name}]\nReplicas=2`), /line 3: .*did you mean X-Deploy/] as const,
    ),
    [quadlet("[Service]\nX-Deploy-Replicas=2"), /line 4: .*write the setting in \[X-Deploy\]/],
    [volume("[X-Deplyo]\nSharing=shared"), /v.volume, line 3: .*move it to \[X-Deploy\]/],
    [{ ...quadlet("Network=n.network"), "n.network": "[X-Deploy]\nReplicas=2" }, /n.network, line 2: /],
    [volume("[X-Deploy]\nSharing=shared"), /^$/],
    [quadlet("[X-Deployment]\nOwner=me\n[X-Other]\nReplicas=2"), /^$/],
  ] as const;
  for (const [files, expected] of cases) t.match((await read(t, files)).said, expected);
});
