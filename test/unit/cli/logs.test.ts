/** `agent logs --grep` with context lines. */
import { test } from "tap";
import { scripted } from "./scripted.ts";

test("context lines come from the replica that has the match", async (t) => {
  const texts = ["a1", "a2", "b1", "a3 error", "b2", "a4", "a5 ERROR", "a6", "b3", "a7"];
  const log = texts.map((text, time) =>
    JSON.stringify({ time, unit: `${text[0]}.service`, host: "h1", text }),
  );
  const urls: string[] = [];
  const agent = await scripted(t, {
    "/logs/web": [
      (request, response) => {
        urls.push(request.url!);
        response.end(`${log.join("\n")}\n`);
      },
    ],
  });
  const cases = {
    "-A 1": "a3 a4 a5 a6",
    "-B1": "a2 a3 a4 a5",
    "-C 2": "a1 a2 a3 a4 a5 a6 a7",
    "-C 2 -A 0": "a1 a2 a3 a4 a5",
    "-C 0": "a3 a5",
    "-A 1 -n 2": "a5 a6",
  };
  for (const [flags, expected] of Object.entries(cases)) {
    const { out } = await agent(`logs web --grep error ${flags}`);
    t.equal(out.match(/\b[ab]\d/g)?.join(" "), expected, flags);
  }
  t.ok(urls.every((url) => url.includes("all=true") && !url.includes("grep")));
  t.match(await agent("logs web -A 1"), { err: /need --grep/ });
  t.match(await agent("logs web --grep x -B many"), { err: /--before-context: "many" is not a number/ });
});
