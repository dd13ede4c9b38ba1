/** The members of a new cluster, as `--initial-cluster` and discovery name them. */

import { ConfigError } from "../../base/config-error.ts";
import { urls } from "../../host/urls.ts";

/** One member as `--initial-cluster` names it. Peer URLs are sorted. */
export interface InitialMember {
  readonly name: string;
  readonly peerUrls: readonly string[];
}

/** `n1=http://h1:2380,n2=http://h2:2380,n2=http://h2b:2380`: a name may repeat, one URL each (etcd.md 15.2). */
export function parseInitialCluster(text: string): InitialMember[] {
  const members = new Map<string, string[]>();
  const seen = new Map<string, string>();
  for (const part of text.split(",").map((piece) => piece.trim())) {
    // What a loop in a template leaves at the end.
    if (part === "") continue;
    const at = part.indexOf("=");
    if (at <= 0)
      throw new ConfigError("initial-cluster", `"${part}" is not of the form name=http://host:port`);
    const name = part.slice(0, at);
    const url = urls("initial-cluster", part.slice(at + 1))[0]!;
    const other = seen.get(url);
    if (other !== undefined)
      throw new ConfigError("initial-cluster", `${url} is given twice (${other}, ${name})`);
    seen.set(url, name);
    members.set(name, [...(members.get(name) ?? []), url]);
  }
  return [...members].map(([name, peerUrls]) => ({ name, peerUrls: peerUrls.sort() }));
}
