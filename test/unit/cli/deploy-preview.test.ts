import { test } from "tap";
import { diffOf } from "../../../src/apps/spec/model/diff.ts";
import { previewText } from "../../../src/cli/deploy/preview.ts";
import { compose, quadlet, read } from "../apps/spec/formats/files.ts";

test("a dry run hides the old and the new password", async (t) => {
  for (const files of [
    compose('environment: ["A=x\\nVALUE"]'),
    compose("command: db --password VALUE -pVALUE --pass=VALUE"),
    compose('entrypoint: [sh, -c, "login VALUE"]'),
    compose("healthcheck: {test: ping VALUE}"),
    compose("labels: {a: VALUE}, annotations: {a: VALUE}"),
    compose("volumes: [v:/v], x-argosy: {BackupCommand: dump VALUE}"),
    compose(
      "volumes: [v:/v]",
      "volumes: {v: {driver_opts: {type: cifs, device: //nas/a, o: password=VALUE}}}",
    ),
    compose('x-argosy: {Route: "a.test redirect=https://me:VALUE@b.test header=Key:VALUE"}'),
    quadlet("[X-Deploy]\nHealth=http 80 /up?token=VALUE"),
    quadlet("[Service]\nEnvironment=A=VALUE\nExecStartPre=/bin/login VALUE\nSetCredential=a:VALUE"),
  ]) {
    const specWith = async (password: string) => {
      const { specs, said } = await read(t, JSON.parse(JSON.stringify(files).replaceAll("VALUE", password)));
      if (!specs) throw new Error(said);
      return specs[0];
    };
    const diff = diffOf(await specWith("tulip1"), await specWith("tulip2"));
    const changes = [{ name: "a", action: "update", version: 2, diff, placement: [], warnings: [] }];
    t.notMatch(previewText({ changes }, false), "tulip");
    t.match(previewText({ changes }, false), /- .*hidden.*\+ .*hidden.*--show-values/s);
    t.match(previewText({ changes }, true), /tulip1.*tulip2/s);
  }
});
