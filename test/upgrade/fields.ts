/** Reduces responses to the names that later releases must keep. */

/** `a.b[].c: string` for every field. Hexadecimal ids as keys count as one. */
export function fieldsOf(value: unknown, path = ""): string[] {
  if (Array.isArray(value)) return value.flatMap((each) => fieldsOf(each, `${path}[]`));
  if (value === null || typeof value !== "object")
    return [`${path}: ${value === null ? null : typeof value}`];
  return Object.entries(value).flatMap(([name, each]) =>
    fieldsOf(each, `${path}.${name.replace(/^[0-9a-f]{8,}$/, "ID")}`),
  );
}

/** Each metric with its type, each label name, and each gRPC method. */
export function metricsOf(text: string): string[] {
  return text.split("\n").flatMap((line) => {
    if (line.startsWith("# TYPE ")) return [line];
    const [, name, labels = ""] = /^(\w+)\{(.*)\}/.exec(line) ?? [];
    const names = labels.match(/grpc_method="\w+"|\w+(?==")/g) ?? [];
    return names.map((label) => `${name} ${label}`);
  });
}
