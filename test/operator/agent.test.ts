/** test/operator/tasks.md with dist/agent, called as `etcd` and `etcdctl`. */
import { fileURLToPath } from "node:url";
import { executableMissing } from "../support/drill/host.ts";
import { testTasks } from "./tasks.ts";

const executable = fileURLToPath(new URL("../../dist/agent", import.meta.url));

testTasks({ etcd: executable, etcdctl: executable }, 190 + (process.pid % 50), executableMissing);
