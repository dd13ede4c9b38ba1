/** Finds the images that a Dockerfile uses. A name too many is harmless, so the text of here-documents is not skipped. */

const nameLengthMax = 1024;
const imageNamesMax = 256;

/** Handles $A, ${A}, ${A:-default} and ${A:+alternative}. Other forms keep their $, and so are not valid names. */
function expanded(word: string, values: ReadonlyMap<string, string>): string {
  return word
    .slice(0, nameLengthMax)
    .replace(/["']/g, "")
    .replace(/\$(?:(\w+)|\{(\w+)(?::([-+])([^}]*))?\})/g, (_match, bare, braced, operator, other) => {
      const value = values.get(bare ?? braced) ?? "";
      if (operator === "+") return value && other;
      return value || (other ?? "");
    })
    .slice(0, nameLengthMax);
}

/** The image of each reference that is not a stage. podman looks up FROM before it expands arguments, and other references afterwards. */
export function imageReferences(text: string, args: Readonly<Record<string, string>>): Map<string, string> {
  // The builder sets these, so their values are unknown here.
  const automatic = ["BUILD", "TARGET"].flatMap((side) =>
    ["PLATFORM", "OS", "ARCH", "VARIANT"].map((part) => side + part),
  );
  const globals = new Map(automatic.map((name) => [name, "$"]));
  const given = new Map(Object.entries(args));
  const stages = new Set(["scratch"]);
  const references = new Map<string, string>();
  let values = globals;
  const lines = text.split("\n").filter((line) => !/^\s*(#|$)/.test(line));
  for (const line of lines
    .join("\n")
    .replace(/\\[ \t\r]*\n/g, "")
    .split("\n")) {
    const [instruction = "", ...words] = line.trim().split(/\s+/);
    if (/^arg$/i.test(instruction))
      for (const [name = "", fallback] of words.map((word) => word.split(/=(.*)/)))
        values.set(
          name,
          given.get(name) ??
            (fallback === undefined ? (globals.get(name) ?? "") : expanded(fallback, values)),
        );
    else if (/^from$/i.test(instruction)) {
      const [image = "", keyword = "as", stage] = words.filter((word) => !word.startsWith("--"));
      if (!/^as$/i.test(keyword)) continue;
      references.set(image, expanded(image, globals));
      if (stage) stages.add(stage.toLowerCase());
      values = new Map();
    } else if (/^(copy|run)$/i.test(instruction))
      for (const word of words) {
        const image = expanded(/^--(?:mount=(?:.*,)?)?from=([^,]+)/.exec(word)?.[1] ?? "", values);
        references.set(image, image);
      }
  }
  const images = [...references].filter(
    ([, image]) => !stages.has(image.toLowerCase()) && !/^\d*$/.test(image),
  );
  return new Map(images.slice(0, imageNamesMax));
}

/** A mount without a type is a bind mount. */
export function hasBindMount(text: string): boolean {
  const mounts = text.replace(/^[ \t]*#.*/gm, "").match(/\s--mount=\S+/g) ?? [];
  return mounts.some((mount) => !/[=,"']type=(cache|secret|ssh|tmpfs)\b/.test(mount));
}
