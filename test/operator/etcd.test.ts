/** test/operator/tasks.md with Debian's etcd: the page is right. */
import { existsSync } from "node:fs";
import { testTasks } from "./tasks.ts";

const programs = { etcd: "/usr/bin/etcd", etcdctl: "/usr/bin/etcdctl" };
const missing =
  !Object.values(programs).every((file) => existsSync(file)) &&
  "no etcd here: apt-get install etcd-server etcd-client";

testTasks(programs, 140 + (process.pid % 50), missing);
