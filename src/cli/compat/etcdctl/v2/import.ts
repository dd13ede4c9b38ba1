/** `import` read snapshots of etcd 0.4. Etcd dropped it in 3.1, as nobody has such files but in an attic; who has one is told what reads it. */
import type { Handler } from "../command.ts";
import { plain } from "./exit.ts";

export const handleImport: Handler = async () => {
  throw plain(
    "import: etcd 0.4 snapshots are not supported; use etcdctl 2.3, which can import them into any server with the v2 API",
  );
};
