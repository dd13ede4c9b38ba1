/** Validates requests against the schemas of the OpenAPI document. The schemas and the validator load on first use. */
import type { FastifyRequest } from "fastify";
import { assert } from "../../base/assert.ts";
import { requireLazy } from "../../host/lazy-module.ts";
import type { Section } from "./schema.ts";
import type * as Validator from "./validator.lazy.ts";

export function loadValidator(): typeof Validator {
  return requireLazy(import.meta.url, "./validator.lazy.ts");
}

/** Route options. The hook runs after authorization, which is an onRequest hook, and throws what `invalid` returns. */
export function validatedBy(
  load: () => Section,
  invalid: (message: string) => Error,
): { preValidation: (request: FastifyRequest) => Promise<void> } {
  const checks = new Map<string, Validator.RequestCheck>();
  return {
    async preValidation(request) {
      const key = `${request.method === "HEAD" ? "GET" : request.method} ${request.routeOptions.url}`;
      if (!checks.has(key)) {
        const operation = load().operations[key];
        assert(operation !== undefined, `the route ${key} has no schema`);
        checks.set(key, loadValidator().compile(operation));
      }
      const problem = checks.get(key)!(request);
      if (problem !== null) throw invalid(problem);
    },
  };
}
