/** grpc-go as a client (test/clients/go). */
import { join } from "node:path";
import { buildGo } from "./build.ts";
import { foreignClientTest, protoDirectory } from "./foreign-client.ts";

foreignClientTest({
  language: "Go",
  tools: ["go"],
  async build(cache) {
    const program = join(cache, "client");
    await buildGo("go", ["-ldflags=-s -w", "-o", program, "."]);
    return { command: program, args: (endpoint) => [endpoint, protoDirectory] };
  },
});
