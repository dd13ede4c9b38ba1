/** `npm run kernel`: tests that need kernel features which this machine may lack; see test/kernel/run.ts. */
import { runTask } from "./task.ts";

const usage = `
npm run kernel -- [SCENARIO...] [--script FILE] [--minutes 60] [--accel auto|kvm|tcg]
    Boot Debian's kernel under QEMU and run the scenarios in test/kernel (default: all) against dist/agent.
    Requires root and Debian on x86-64. The guest has no network device, and its changes to files are discarded.
    --script FILE  Run this shell script in the guest instead of scenarios, and exit with its exit code
    --minutes N    Stop the guest after N minutes (1 to 1440) and exit with code 124
    --accel NAME   kvm, or tcg for software emulation. auto uses KVM if the kernel boots with it
`;
await runTask(usage, () => import("../kernel/run.ts"));
