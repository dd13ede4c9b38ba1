/** A client that checks each response against the agent's OpenAPI document. */
import assert from "node:assert/strict";
import { Ajv2020 } from "ajv/dist/2020.js";

export interface Response {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  readonly text: string;
}

export type Send = (method: string, path: string, body?: string, type?: string) => Promise<Response>;

/** Clients must tolerate new fields, but here a field that the document lacks is an error. */
function closed(_key: string, value) {
  const isOpen = value?.type === "object" && value.properties && !("additionalProperties" in value);
  if (value?.$ref) return { ...value, $ref: `api${value.$ref}` };
  return isOpen ? { ...value, additionalProperties: false } : value;
}

export class DocumentedApi {
  readonly document;
  /** Each has `key`, as in `GET /argosy/v1/services/{name}`. */
  readonly operations;
  /** The keys of the operations that have responded with a success. */
  readonly succeeded = new Set<string>();
  /** Responses that broke their schemas, by key. */
  readonly mismatches = new Map<string, string>();
  readonly #ajv = new Ajv2020({ strict: false, inlineRefs: false, code: { optimize: false } });
  readonly #validators = new Map();

  constructor(text: string) {
    this.document = JSON.parse(text, closed);
    this.#ajv.addSchema({ components: this.document.components }, "api");
    this.operations = Object.entries(this.document.paths).flatMap(([path, item]) =>
      Object.entries(item).map(([name, operation]) => {
        const method = name.toUpperCase();
        const pattern = new RegExp(`^${path.replace("{path}", ".+").replace(/\{\w+\}/g, "[^/]+")}$`);
        return { ...operation, method, path, pattern, key: `${method} ${path}` };
      }),
    );
  }

  /** Null if the value matches. */
  problemOf(schema: object, value: unknown): string | null {
    const key = JSON.stringify(schema);
    if (!this.#validators.has(key)) this.#validators.set(key, this.#ajv.compile(schema));
    const validate = this.#validators.get(key);
    return validate(value) ? null : `${JSON.stringify(validate.errors)} in ${JSON.stringify(value)}`;
  }

  /** Returns a function that sends `METHOD PATH`, and throws unless the response has the status (default: 2xx) and a documented type. */
  client(send: Send) {
    return async (line: string, body?: unknown, expected?: number) => {
      const [method, path] = line.split(" ");
      const operation = this.operations.find(
        (each) => each.method === method && each.pattern.test(path.split("?")[0]),
      );
      assert(operation, `${line} is not documented`);
      const [type = "application/json"] = Object.keys(operation.requestBody?.content ?? {});
      const encode = (value) =>
        type === "application/json" ? JSON.stringify(value) : `${new URLSearchParams(value)}`;
      const { status, headers, text } = await send(
        method,
        path,
        body === undefined ? undefined : encode(body),
        type,
      );
      const what = `${line}: ${status} ${text.slice(0, 300)}`;
      assert(expected === undefined ? status < 300 : status === expected, what);
      const isGatewayError = path.startsWith("/v3/") && status >= 400 && !operation.responses[status];
      const documented = operation.responses[isGatewayError ? "default" : status];
      assert(documented, `${what}: the status is not documented`);
      if (status < 300) this.succeeded.add(operation.key);
      const received = String(headers["content-type"]).split(";")[0];
      if (text === "" && !documented.content) return { headers, body: null };
      assert(documented.content?.[received], `${what}: the type ${received} is not documented`);
      const parts = received === "application/x-ndjson" ? text.split("\n").filter(Boolean) : [text];
      const values = received.endsWith("json") ? parts.map((part) => JSON.parse(part)) : parts;
      for (const value of values) {
        const problem = this.problemOf(documented.content[received].schema, value);
        if (problem !== null) this.mismatches.set(operation.key, problem);
      }
      return { headers, body: values[0] };
    };
  }
}
