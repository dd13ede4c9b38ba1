import { test } from "tap";
import { parseConfig } from "../../../src/agent/config/config.ts";
import { endpointsOf } from "../../../src/agent/config/proxy.ts";
import { withoutSecrets, withoutUserInfo } from "../../../src/base/secrets.ts";
import { ServiceRegistry } from "../../../src/store/server/bootstrap/service-registry.ts";

test("secrets of a command line, in every spelling", async (t) => {
  const flags = [
    ["discovery-password", "hunter2", "xxxxx"],
    ["discoveryPassword", "-hunter=2", "xxxxx"],
    ["etcd-password", "hunter 2", "xxxxx"],
    ["discovery-user", "root:hunter:2", "root:xxxxx"],
    ["discovery-token", "hunter2", "xxxxx"],
    ["discovery", "https://u:hunter2@d.test/keys/token", "https://d.test/xxxxx"],
    ["discovery-proxy", "u:hunter2@p.test:3128", "xxxxx@p.test:3128"],
    ["servers", "http://a:1,http://u:hunter2@b:1", "http://a:1,http://xxxxx@b:1"],
    ["name", "password", "password"],
  ] as const;
  for (const [name, value, shown] of flags) {
    for (const flag of [`-${name}`, `--${name}`]) {
      t.same(withoutSecrets(["run", flag, value, "last"]), ["run", flag, shown, "last"]);
      t.same(withoutSecrets([`${flag}=${value}`, "last"]), [`${flag}=${shown}`, "last"]);
    }
  }
});

test("passwords in URLs", async (t) => {
  for (const info of ["u:p", ":p", "token", "u:p@q", "u:p/q"])
    t.equal(withoutUserInfo(`"http://${info}@h:1/a" failed`), '"http://xxxxx@h:1/a" failed');
  for (const text of ["http://h:2379/units/a@1.service", "http://[::1]:2379/units/a@1.service"])
    t.equal(withoutUserInfo(text), text);
  const url = "http://u:hunter2@h:2379";
  const hidden = { message: /"http:\/\/xxxxx@h:2379"/ };
  t.throws(() => parseConfig({ "etcd-endpoints": url }), hidden);
  t.throws(() => endpointsOf({ endpoints: url }, null), hidden);
  t.equal(new ServiceRegistry(`${url}/token`).place, "http://xxxxx@h:2379/token");
});
