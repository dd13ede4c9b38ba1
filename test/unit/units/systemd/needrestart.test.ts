/** The configuration, evaluated in strict Perl and matched against unit names, as needrestart does. */
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { test } from "tap";
import { watchdogUnit } from "../../../../src/agent/upgrade/core/watchdog.ts";
import { needrestartConfig } from "../../../../src/units/systemd/needrestart.ts";

const script = `use strict; use warnings FATAL => "all";
my %nrconf = (override_rc => { qr(^dbus) => 0 });
eval shift or die $@;
for my $unit (@ARGV) { print "$unit " if grep { $unit =~ $_ && !$nrconf{override_rc}{$_} } keys %{$nrconf{override_rc}} }`;

test("only the cluster's units are exempt", {
  skip: !existsSync("/usr/bin/perl") && "needs perl",
}, async (t) => {
  const services = (...names: string[]) => names.map((name) => `${name}.service`);
  const loaded = services("web@1", "shop.db@2", "argosy-ingress", "a\\x2db", "echo@");
  const directory = t.testdir(Object.fromEntries([...loaded, "ssh.timer"].map((name) => [name, ""])));
  const always = ["dbus.service", watchdogUnit];
  const ours = [...loaded.slice(0, -1), "echo@7.service", ...always];
  const hosts = services("ssh", "argosy", "web@main", "myweb@1", "shop-db@2");
  const exempt = (path: string) =>
    String(execFileSync("perl", ["-e", script, needrestartConfig(path), ...ours, ...hosts]))
      .trim()
      .split(" ");
  t.same(exempt(directory), ours);
  t.same(exempt(`${directory}/absent`), always);
});
