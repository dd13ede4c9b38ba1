/** `etcdutl version`: of etcd, as whom this program speaks. */
import { serverVersion } from "../../../store/api/ops/version.ts";
import type { Handler } from "../etcdctl/command.ts";

export const handleVersion: Handler = async ({ terminal }) => {
  const [major, minor] = serverVersion.split(".");
  terminal.out(`etcdutl version: ${serverVersion}\nAPI version: ${major}.${minor}\n`);
};
