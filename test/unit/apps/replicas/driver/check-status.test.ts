import { test } from "tap";
import {
  requestInCommand,
  statusInOutput,
} from "../../../../../src/apps/replicas/driver/core/check-status.ts";

test("the status in a command's output", async (t) => {
  for (const [output, status] of [
    ["curl: (22) The requested URL returned error: 500", 500],
    ["wget: server returned error: HTTP/1.1 404 Not Found", 404],
    ["awaiting response... 401 Unauthorized\nawaiting response... 503 Service Unavailable", 503],
    ["urllib.error.HTTPError: HTTP Error 500: Internal Server Error", 500],
    ["curl: (7) Failed to connect to localhost port 500", undefined],
    ["ERROR 4031 (HY000)", undefined],
  ])
    t.equal(statusInOutput(output), status, output);
});

test("the request in a command", async (t) => {
  for (const [command, request] of [
    ["curl -fs http://localhost || exit 1", { port: 80, path: "/" }],
    ["curl -fs localhost:81/up>/dev/null", { port: 81, path: "/up" }],
    [`node -e "fetch('http://127.0.0.1:3000/a?b=c')"`, { port: 3000, path: "/a?b=c" }],
    ["curl -f http://localhost:$PORT/", null],
    ["curl -f http://localhost:99999/", null],
    ["curl -f https://localhost/", null],
    ["curl -f http://localhost.example.com/", null],
    ["pg_isready -h localhost", null],
  ])
    t.same(requestInCommand(["sh", "-c", command]), request, command);
});
