import { testQuickStart } from "./scenario.ts";

testQuickStart({ security: "selinux", runtime: "crun" });
