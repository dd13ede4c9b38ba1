/** `agent net cni config`: a list of plugins for /etc/cni/net.d. */
import type { Handler } from "../command.ts";
import { usageError } from "../errors.ts";

/** The newest version that all runtimes in use read: podman 4 and containerd 1.6 do not know 1.1.0 yet. */
const cniVersion = "1.0.0";

export const handleConfig: Handler = async (given, terminal) => {
  const name = given.maybe("name") ?? "argosy";
  const subnetFile = given.maybe("subnet-file");
  if (!/^[a-zA-Z0-9][a-zA-Z0-9_.-]*$/.test(name))
    throw usageError(`--name ${name}: a network name may contain only letters, digits and _ . -`);
  const plugin = {
    type: "argosy",
    ...(subnetFile === undefined ? {} : { subnetFile }),
    capabilities: { portMappings: true, ips: true, mac: true },
  };
  terminal.out(`${JSON.stringify({ cniVersion, name, plugins: [plugin] }, null, 2)}\n`);
  return 0;
};
