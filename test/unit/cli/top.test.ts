import { test } from "tap";
import { usageText } from "../../../src/cli/top/tables.ts";

const rates = ["read", "written", "received", "sent"].map((name) => [`${name}BytesPerSecond`, 2048]);
const host = {
  ...Object.fromEntries(rates),
  ...{ name: "h1", replicas: 3, cpuMillis: 500, cpuLimitMillis: 2000, memoryBytes: 2 ** 30 },
  ...{ memoryLimitBytes: 2 ** 32, disks: [] },
};

test("a narrow terminal loses the disk rates first, unless they are the sort order", async (t) => {
  const lines = (sort, width?) =>
    usageText({ hosts: [host], services: [], replicas: [] }, ["hosts"], sort, width).split("\n");
  const heading = (sort, width?) => lines(sort, width)[0].split(/ +/).join(" ");
  const width = Math.max(...lines("cpu").map((line) => line.length));
  t.equal(heading("cpu", width), "HOST REPLICAS CPUS MEMORY READ/S WRITE/S IN/S OUT/S DISK");
  t.equal(heading("cpu", width - 1), "HOST REPLICAS CPUS MEMORY WRITE/S IN/S OUT/S DISK");
  t.equal(heading("cpu", 20), "HOST CPUS MEMORY IN/S OUT/S DISK");
  t.equal(heading("disk", 20), "HOST CPUS MEMORY READ/S WRITE/S IN/S OUT/S DISK");
});
