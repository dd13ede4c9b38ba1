/**
 * The CNI plugin (flannel.md 6): judges a call, has the container's network made or unmade, and words the answer. Runs in the agent, which the
 * plugin's own process asks over a socket; DEL and GC also run in that process when there is no agent, so that containers can always go.
 */
import { readFile } from "node:fs/promises";
import { errnoOf } from "../../../base/errors.ts";
import { SerialQueue } from "../../../base/serial-queue.ts";
import { addressDirectoryOf, type BridgeNetwork, parseBridgeNetwork } from "../../core/cni/bridge-network.ts";
import { type Attachment, type CniCall, parseCall } from "../../core/cni/call.ts";
import { CniError, cniError } from "../../core/cni/errors.ts";
import { fieldsOf, listOf, pathOf, textOf } from "../../core/cni/fields.ts";
import type { PortMapping } from "../../core/cni/port-mapping.ts";
import { type CniReply, failure, silence, success, versions } from "../../core/cni/reply.ts";
import { type AddResult, containerOf, formatResult } from "../../core/cni/result.ts";
import { parseSubnetFacts, type SubnetFacts } from "../../core/cni/subnet-facts.ts";
import { fieldOf, hasField } from "../../core/json.ts";
import type { CniRequest } from "../../host/netns/call-socket.ts";
import type { ContainerNat } from "../../host/netns/container-nat.ts";
import type { Place } from "../../host/netns/container-network.ts";
import type { JobResults, NetworkJob } from "../../host/netns/protocol.ts";
import type { Delegation } from "./delegation.ts";

export interface CniPluginModules {
  readonly jobs: {
    run<Type extends NetworkJob["type"]>(job: NetworkJob & { type: Type }): Promise<JobResults[Type]>;
  };
  readonly nat: Pick<ContainerNat, "put" | "remove" | "retain">;
  readonly delegation: Delegation;
}

export class CniPlugin {
  readonly #subnetFile: string;
  readonly #modules: CniPluginModules;
  readonly #queue = new SerialQueue();

  /** `subnetFile` counts where a configuration names no other. */
  constructor(options: { subnetFile: string }, modules: CniPluginModules) {
    this.#subnetFile = options.subnetFile;
    this.#modules = modules;
  }

  /**
   * Never rejects: what goes wrong is an answer, too. Calls for one interface wait for each other: a runtime that has lost patience with an ADD
   * sends the DEL while that is still at work, and its ports would be published for good.
   */
  async answer(request: CniRequest): Promise<CniReply> {
    const { CNI_CONTAINERID: container, CNI_IFNAME: ifname } = request.environment;
    if (!container) return this.#judge(request);
    return this.#queue.run(() => this.#judge(request), `${container}:${ifname}`);
  }

  async #judge(request: CniRequest): Promise<CniReply> {
    const { environment, input } = request;
    try {
      if (environment.CNI_COMMAND === "VERSION") return versions(input);
      const call = parseCall(environment, input);
      if (call.type === "loopback") return await this.#raiseLoopback(call, request);
      return call.type === "flannel" ? await this.#delegate(call, request) : await this.#serve(call, request);
    } catch (error) {
      return failure(error, input);
    }
  }

  async #serve(call: CniCall, { pid }: CniRequest): Promise<CniReply> {
    const { jobs, nat } = this.#modules;
    const place: Place = { attachment: call.attachment, netns: call.netns, viaPid: pid };
    switch (call.command) {
      case "ADD":
        return success(formatResult(await this.#add(call, place), call.version));
      case "DEL":
        try {
          await this.#forgetFlows((await nat.remove(call.attachment)).flatMap(({ ports }) => ports));
        } finally {
          await jobs.run({ type: "detach", place, addressDirectory: addressDirectoryOf(call) });
        }
        return silence;
      case "CHECK":
        return await this.#check(call, place);
      case "STATUS":
        await this.#facts(call, "notAvailable");
        return silence;
      case "GC": {
        const valid = validAttachments(call);
        await this.#forgetFlows((await nat.retain(call.name, valid)).flatMap(({ ports }) => ports));
        await jobs.run({ type: "collect", addressDirectory: addressDirectoryOf(call), valid });
        return silence;
      }
    }
  }

  async #add(call: CniCall, place: Place): Promise<AddResult> {
    const { jobs, nat } = this.#modules;
    const network = parseBridgeNetwork(call, await this.#facts(call, "tryLater"));
    const result = await jobs.run({ type: "attach", place, network });
    if (network.portMappings.length === 0 && !network.masquerade) return result;
    try {
      await nat.put({
        ...call.attachment,
        network: call.name,
        bridge: network.bridge,
        addresses: result.addresses.map(({ address }) => address),
        subnets: network.subnets,
        ports: network.portMappings,
        overlay: network.masquerade ? network.overlay : null,
      });
      await this.#forgetFlows(network.portMappings);
    } catch (error) {
      await jobs.run({ type: "detach", place, addressDirectory: network.addressDirectory });
      throw error;
    }
    return result;
  }

  /** Only UDP has flows that outlive their ends. Never rejects: some kernels cannot list flows, and containers need not suffer for it. */
  async #forgetFlows(mappings: readonly PortMapping[]): Promise<void> {
    const ports = mappings.filter(({ protocol }) => protocol === "udp").map(({ hostPort }) => hostPort);
    if (ports.length > 0) await this.#modules.jobs.run({ type: "forget-flows", ports }).catch(() => {});
  }

  async #check(call: CniCall, place: Place): Promise<CniReply> {
    const network: BridgeNetwork = parseBridgeNetwork(call, await this.#facts(call, "tryLater"));
    const previous = fieldsOf(fieldOf(call.config, "prevResult"), "prevResult");
    if (!hasField(call.config, "prevResult")) throw cniError("configuration", "CHECK requires prevResult");
    const expected = containerOf(previous, call.attachment.ifname);
    const problems = await this.#modules.jobs.run({ type: "check", place, network, expected });
    if (problems.length > 0) throw cniError("generic", problems[0]!, problems.slice(1).join("; "));
    return silence;
  }

  /** It needs no subnet, and goes with its container. */
  async #raiseLoopback(call: CniCall, { pid }: CniRequest): Promise<CniReply> {
    if (call.command !== "ADD") return silence;
    const place: Place = { attachment: call.attachment, netns: call.netns, viaPid: pid };
    return success(
      formatResult(await this.#modules.jobs.run({ type: "raise-loopback", place }), call.version),
    );
  }

  async #delegate(call: CniCall, { environment }: CniRequest): Promise<CniReply> {
    const { delegation } = this.#modules;
    switch (call.command) {
      case "ADD":
        return await delegation.add(call, await this.#facts(call, "tryLater"), environment);
      case "DEL":
        return await delegation.remove(call, environment);
      case "STATUS":
        await this.#facts(call, "notAvailable");
        return silence;
      // The delegate's own leftovers are found by the DEL that every container gets.
      case "CHECK":
      case "GC":
        return silence;
    }
  }

  /** What subnet.env says. Without it the error is of the given kind. */
  async #facts({ config }: CniCall, kind: "tryLater" | "notAvailable"): Promise<SubnetFacts> {
    const path = pathOf(fieldOf(config, "subnetFile"), "subnetFile", this.#subnetFile);
    try {
      return parseSubnetFacts(await readFile(path, "utf8"), path);
    } catch (error) {
      if (error instanceof CniError) throw error;
      const problem = errnoOf(error) === "ENOENT" ? "does not exist" : "cannot be read";
      throw cniError(
        kind,
        `${path} ${problem}: this host has no overlay subnet yet`,
        "run `agent net status` for details",
      );
    }
  }
}

/** `cni.dev/valid-attachments`: `[{containerID, ifname}]`. Without the field GC would take everything. */
function validAttachments({ config }: CniCall): Attachment[] {
  const field = "cni.dev/valid-attachments";
  if (!hasField(config, field)) throw cniError("configuration", `GC requires ${field}`);
  return listOf(fieldOf(config, field), field).map((entry) => {
    const fields = fieldsOf(entry, field);
    return {
      containerId: textOf(fieldOf(fields, "containerID"), "containerID", ""),
      ifname: textOf(fieldOf(fields, "ifname"), "ifname", ""),
    };
  });
}
