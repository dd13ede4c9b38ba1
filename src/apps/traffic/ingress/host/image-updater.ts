/** Moves a running proxy to the image that the operator has set or refreshed. After a failure, the running image keeps serving. */
import { isDeepStrictEqual } from "node:util";
import { backoffMs } from "../../../../base/backoff.ts";
import { messageOf } from "../../../../base/errors.ts";
import type { FetchTool } from "../../../replicas/images/core/tools.ts";
import { defaultProxyImage } from "../../../spec/model/ingress.ts";
import { proxyFiles } from "../core/names.ts";
import { firstError } from "../core/output.ts";
import type { ImageStatus, ProxyState } from "../core/state.ts";
import { checkCommand, containerOf, type ImageProgram } from "../core/unit.ts";
import { ProxyError } from "./errors.ts";
import type { Haproxy, HaproxyModules } from "./haproxy.ts";
import { inspect } from "./program.ts";

interface Modules extends HaproxyModules {
  readonly haproxy: Haproxy;
  readonly fetchImage: FetchTool;
  /** Runs `work` while nothing else changes HAProxy. */
  readonly exclusive: (work: () => Promise<void>) => Promise<void>;
}

interface Goal {
  readonly image: string;
  readonly refreshedAt: number;
}

/** Registries limit the rate of pulls. */
const retryMs = { first: 2000, max: 60_000 } as const;
const checkMs = 120_000;

export class ImageUpdater {
  readonly #modules: Modules;
  #failure: {
    readonly goal: Goal;
    readonly problem: string;
    readonly count: number;
    readonly retryAt: number;
  } | null = null;
  #isRunning = false;

  constructor(modules: Modules) {
    this.#modules = modules;
  }

  get status(): ImageStatus {
    const { program } = this.#modules.haproxy.saved;
    if (program?.type !== "image") return {};
    if (this.#failure)
      return { refreshedAt: this.#failure.goal.refreshedAt, imageProblem: this.#failure.problem };
    return { refreshedAt: program.refreshedAt ?? 0 };
  }

  /** Takes the next step, if one is due. It never rejects. */
  async step({ settings, refreshedAt = 0 }: ProxyState): Promise<void> {
    const { haproxy, fetchImage, exclusive, clock, logger, signal } = this.#modules;
    const { program } = haproxy.saved;
    if (this.#isRunning || program?.type !== "image") return;
    const goal = { image: settings.image ?? defaultProxyImage, refreshedAt };
    if (!isDeepStrictEqual(goal, this.#failure?.goal)) this.#failure = null;
    if (this.#failure && clock.now() < this.#failure.retryAt) return;
    this.#isRunning = true;
    let isFinal = false;
    const use = async (name: string): Promise<void> => {
      const { next, isNew } = await this.#check({ ...program, ...goal }, name);
      // A start delays changes of replicas, so one that fails is repeated only at the operator's request.
      isFinal = isNew;
      await exclusive(() => (isNew ? haproxy.handOver(next) : haproxy.relabel(next)));
      isFinal = false;
    };
    try {
      if (haproxy.isHandingOver) await exclusive(() => haproxy.continueHandover());
      else if (program.image !== goal.image || (program.refreshedAt ?? 0) !== refreshedAt)
        await use(await fetchImage(goal.image, signal, use));
      this.#failure = null;
    } catch (error) {
      const count = (this.#failure?.count ?? 0) + 1;
      const problem = `cannot change to the new image ${goal.image}: ${messageOf(error)}; correct that and run agent image refresh, or run agent ingress set --image`;
      if (count === 1 && !signal.aborted) logger.warn({ problem }, "proxy image is not up to date");
      const retryAt =
        isFinal && !haproxy.isHandingOver
          ? Number.POSITIVE_INFINITY
          : clock.now() + backoffMs(retryMs, count);
      this.#failure = { goal, problem, count, retryAt };
    } finally {
      this.#isRunning = false;
    }
  }

  /** The unit names the image by its ID, because the tag moves only after the image has started. */
  async #check(program: ImageProgram, name: string): Promise<{ next: ImageProgram; isNew: boolean }> {
    const { haproxy, commands, files } = this.#modules;
    const id = await inspect("image", name, "Id", commands);
    if (!id) throw new ProxyError(`podman did not keep ${name}`);
    const next = { ...program, localName: id };
    if (id === (await inspect("container", containerOf(haproxy.saved.unit), "Image", commands)))
      return { next, isNew: false };
    const [path, ...words] = checkCommand(next, files.path, `${files.path}/${proxyFiles.config}`);
    const { status, errors } = await commands.run(path!, words, { timeoutMs: checkMs });
    if (status !== 0) throw new ProxyError(`haproxy -c failed (${firstError(errors)})`);
    return { next, isNew: true };
  }
}
