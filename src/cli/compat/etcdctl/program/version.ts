/** `etcdctl version`: scripts read the numbers. */
import { clusterVersion, serverVersion } from "../../../../store/api/ops/version.ts";
import type { Handler } from "../command.ts";

export const handleVersion: Handler = async ({ terminal }) => {
  terminal.out(`etcdctl version: ${serverVersion}\nAPI version: ${clusterVersion.replace(/\.\d+$/, "")}\n`);
};
