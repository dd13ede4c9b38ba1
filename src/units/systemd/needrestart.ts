/**
 * Exempts the cluster's units from needrestart(1). Ubuntu runs it after unattended upgrades, and it would restart replicas and the proxy
 * without a drain, and interrupt jobs.
 */
import { readFile, rm, rmdir } from "node:fs/promises";
import { dirname } from "node:path";
import { replaceFile } from "../../host/replace-file.ts";
import { defaultUnitsDirectory } from "./probe.ts";

/** Sorts last, because another file may assign the whole setting. */
const path = "/etc/needrestart/conf.d/zz-argosy.conf";

/**
 * The cluster's units can have any name, so this Perl code lists them whenever needrestart runs. Unlike `blacklist_rc`, `override_rc`
 * still shows the operator which units use outdated libraries.
 */
export function needrestartConfig(unitsDirectory: string): string {
  return String.raw`# Written by the Argosy agent at each start. Defers restarts of the units that the cluster runs.
for my $file (glob('${unitsDirectory}/*.service'), 'argosy-upgrade.service') {
    my ($name) = $file =~ m{([^/]+)\.service$};
    my $instance = $name =~ /\@$/ ? '.+' : '';
    $nrconf{override_rc}{qr/^\Q$name\E$instance\.service$/} = 0;
}
1;
`;
}

/** Also without needrestart, which may be installed later. Throws errors of the file system. */
export async function writeNeedrestartConfig(): Promise<void> {
  const text = needrestartConfig(defaultUnitsDirectory);
  if ((await readFile(path, "utf8").catch(() => null)) !== text)
    await replaceFile(path, text, { mode: 0o644, directoryMode: 0o755 });
}

/** A file that cannot be removed is harmless, because it lists no units any more. */
export async function removeNeedrestartConfig(): Promise<void> {
  await rm(path).catch(() => {});
  // The package has files in both directories, so they stay if it is installed.
  for (const directory of [dirname(path), dirname(dirname(path))]) await rmdir(directory).catch(() => {});
}
