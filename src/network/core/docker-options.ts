/**
 * Options for Docker's daemon out of subnet.env, byte for byte as flannel's mk-docker-opts.sh writes them (flannel.md 5): a variable for
 * each option, one with all of them, or both.
 */

export interface DockerOptionsForm {
  readonly individual: boolean;
  readonly combined: boolean;
  /** Name of the variable with all options. */
  readonly key: string;
  /** Whether Docker is told about masquerading; versions before 1.2 do not know the option. */
  readonly ipMasq: boolean;
}

export type DockerOptionsVerdict =
  | { readonly ok: true; readonly text: string; readonly variables: Readonly<Record<string, string>> }
  | { readonly ok: false; readonly problem: string };

/** `subnetEnv` is the text of subnet.env. With neither form chosen there are both. */
export function dockerOptions(subnetEnv: string, form: DockerOptionsForm): DockerOptionsVerdict {
  const value = (name: string): string | undefined => variable(subnetEnv, `FLANNEL_${name}`);
  const [subnet, mtu, masquerades] = [value("SUBNET"), value("MTU"), value("IPMASQ")];
  if (!subnet) return { ok: false, problem: "FLANNEL_SUBNET is not set, so this host has no IPv4 subnet" };
  if (masquerades && !["true", "false"].includes(masquerades))
    return { ok: false, problem: `FLANNEL_IPMASQ must be true or false, got "${masquerades}"` };
  // In the order of their names, as the shell lists variables. Docker masquerades exactly if nobody else does.
  const options: [name: string, option: string][] = [["BIP", `--bip=${subnet}`]];
  if (form.ipMasq && masquerades) options.push(["IPMASQ", `--ip-masq=${masquerades === "false"}`]);
  if (mtu) options.push(["MTU", `--mtu=${mtu}`]);
  const both = form.individual === form.combined;
  const variables: [name: string, value: string][] =
    form.individual || both ? options.map(([name, text]) => [`DOCKER_OPT_${name}`, text]) : [];
  if (form.combined || both) variables.push([form.key, options.map(([, text]) => ` ${text}`).join("")]);
  const text = variables.map(([name, value]) => `${name}="${value}"\n`).join("");
  return { ok: true, text, variables: Object.fromEntries(variables) };
}

/** As a shell reads it: the last assignment counts, quotes around it do not. */
function variable(text: string, name: string): string | undefined {
  const assignments = [...text.matchAll(/^\s*([A-Z0-9_]+)=(["']?)(.*?)\2\s*$/gm)];
  return assignments.findLast((found) => found[1] === name)?.[3];
}
