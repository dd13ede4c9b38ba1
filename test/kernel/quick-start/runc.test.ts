import { testQuickStart } from "./scenario.ts";

testQuickStart({ security: "apparmor", runtime: "runc" });
