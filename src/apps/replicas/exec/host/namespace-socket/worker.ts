/** A thread that enters a network namespace, creates a TCP socket there, and ends. It posts the descriptor, or -1. */
import { closeSync, openSync } from "node:fs";
import { parentPort, workerData } from "node:worker_threads";
import { libc } from "../../../../../host/libc.ts";

const CLONE_NEWNET = 0x40000000;
const AF_INET = 2;
const SOCK_STREAM = 1;
const SOCK_CLOEXEC = 0o2000000;

const namespace = openSync(workerData, "r");
const isInside = libc.func("int setns(int, int)")(namespace, CLONE_NEWNET) === 0;
closeSync(namespace);
parentPort!.postMessage(
  isInside ? libc.func("int socket(int, int, int)")(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0) : -1,
);
