/** `npm run kernel`: tests that need kernel features which this machine may lack; see test/kernel/run.ts. */
import { runTask } from "./task.ts";

const usage = `
npm run kernel -- [SCENARIO...] [--script FILE] [--minutes 60] [--accel auto|kvm|tcg]
    Boot Debian's kernel under QEMU and run the scenarios in test/kernel (default: all) against dist/agent.
    Requires root and Debian on x86-64. Guests cannot reach this machine's network, and their changes to files are discarded.
    SCENARIO       A file such as wireguard or quick-start/selinux, or the folder quick-start
    --script FILE  Run this shell script in the guest instead of scenarios, and exit with its exit code
    --minutes N    Stop each guest after N minutes (1 to 1440) and exit with code 124
    --accel NAME   kvm, or tcg for software emulation. auto uses KVM if the kernel boots with it
`;
await runTask(usage, () => import("../kernel/run.ts"));
