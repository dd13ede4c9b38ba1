/** `/healthz` and `/readyz` as flanneld has them (flannel.md 5): Kubernetes and scripts know them by these words. */
import type { FastifyPluginAsync } from "fastify";

/** `isReady`: whether containers can be attached to the overlay. */
export function networkHealth(isReady: () => boolean): FastifyPluginAsync {
  return async (app) => {
    app.get("/healthz", async () => "flanneld is running");
    app.get("/readyz", async (_request, reply) => {
      if (isReady()) return "flanneld is ready";
      return reply.code(503).send("flanneld is not ready yet");
    });
  };
}
