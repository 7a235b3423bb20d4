/**
 * The parts that servers and workers have: kubelet, Service proxy and DNS. All are clients of the API, and run in
 * processes of their own.
 */
import { isReason } from "#api/index.ts";
import { type Client, resourceReferences } from "#api/client/index.ts";
import type { Node, Taint } from "#api/types/core.v1.ts";
import { followClockSteps, sleep, type World } from "#lib/base/index.ts";
import type { NodeConfig } from "../config/node-config.ts";
import type { PartStatus } from "../control/methods.ts";
import type { StartContext } from "../node.ts";
import type { ApiAccess } from "../processes/api-access.ts";
import type { KubeletMethods, KubeletSetup } from "../processes/kubelet-part.ts";
import { PartProcess } from "../processes/part-process.ts";
import type { ServicesMethods } from "../processes/services-part.ts";
import type { ImageCommands, NodeTls } from "./images.ts";
import { Ingresses } from "./ingresses.ts";
import { agentCommand } from "./runtime.ts";

const podCidrPollMs = 50;

export interface NodePartsSetup extends Omit<KubeletSetup, "api"> {
  readonly api: { readonly kubelet: ApiAccess; readonly proxy: ApiAccess; readonly dns: ApiAccess };
  /** Of this process, with the rights of the Service proxy. */
  readonly client: Client;
}

export class NodeParts {
  readonly #start: StartContext;
  readonly #kubelet: PartProcess<KubeletMethods> | undefined;
  readonly #services: PartProcess<ServicesMethods> | undefined;

  readonly #ingresses: Ingresses | undefined;

  /** Starts the processes at once, so that they load their code while the store opens. */
  constructor(start: StartContext) {
    this.#start = start;
    const { world, parts, config, supervisor } = start;
    const open = (name: "kubelet" | "services"): PartProcess<never> => {
      const process = new PartProcess<never>({
        world,
        name,
        agentCommand: agentCommand(),
        onRestart: () => supervisor.countRestart(name),
      });
      // For a start that fails. A node that runs stops its parts before the API; see `start`.
      parts.add(`process of ${name}`, () => process.stop());
      return process;
    };
    const { disabled } = config;
    if (!disabled.has("kubelet")) this.#kubelet = open("kubelet");
    if (!disabled.has("proxy") || this.#hasDns) this.#services = open("services");
    if (!disabled.has("ingress") && config.runtime !== "simulated") this.#ingresses = new Ingresses(start);
  }

  /** Prepares the machine for pods. Resolves with the node's addresses for its pods, if it has any. */
  async prepare(podCidr: string): Promise<readonly string[] | undefined> {
    const { config, paths, setPodCidr } = this.#start;
    const prepared = await this.#kubelet?.setUp("prepare", { config, paths, podCidr });
    if (prepared?.gateways !== undefined) setPodCidr(podCidr);
    return prepared?.gateways;
  }

  async start({ api, client, ...setup }: NodePartsSetup): Promise<void> {
    const { config, report, parts } = this.#start;
    for (const [name, process] of Object.entries({ services: this.#services, kubelet: this.#kubelet })) {
      if (process) parts.add(name, () => process.stop());
    }
    const [runtime, services = []] = await Promise.all([
      this.#kubelet?.setUp("start", { ...setup, api: { kubelet: api.kubelet, nodes: api.proxy } }),
      this.#services?.setUp("start", {
        config,
        proxy: config.disabled.has("proxy") ? undefined : api.proxy,
        dns: this.#hasDns ? api.dns : undefined,
      }),
    ]);
    // Its deadlines, back-offs and tokens are in wall time. Containers keep running.
    const cancel = followClockSteps(this.#start.world.clock, (stepMs) => {
      this.#start.world.log.warn("the clock was set, so the kubelet starts again", { seconds: stepMs / 1000 });
      this.#kubelet?.restart();
    });
    parts.add("clock of the kubelet", async () => cancel());
    this.#ingresses?.start(client, { config, proxy: api.proxy, node: api.kubelet });
    if (runtime !== undefined) report.onPart("runtime", runtime);
    for (const line of services) report.onPart(...line);
    for (const part of config.isApiOnly ? [] : config.disabled) {
      // The API port of a worker passes TLS on, so it cannot tell pages from other requests.
      const isForwarded = part === "web" && setup.role === "worker";
      report.onPart(part, isForwarded ? "still forwarded; disable it on the servers" : "left out");
    }
  }

  /** For port 10250. */
  async useCertificates(tls: NodeTls): Promise<void> {
    await this.#kubelet?.change("useCertificates", tls);
  }

  status(): readonly PartStatus[] {
    return [this.#kubelet, this.#services, this.#ingresses?.process].flatMap((part) =>
      part === undefined ? [] : [{ name: part.name, pid: part.pid, restarts: part.restarts }],
    );
  }

  /** Undefined when there is no embedded runtime. */
  get images(): ImageCommands | undefined {
    const kubelet = this.#kubelet;
    if (kubelet === undefined || this.#start.config.runtime !== "embedded") return undefined;
    const call =
      (method: keyof ImageCommands) =>
      (...parameters: readonly unknown[]): Promise<never> =>
        kubelet.call("callImages", { method, parameters }) as Promise<never>;
    const methods = ["list", "load", "import", "pull", "buildSelf", "remove"] as const;
    return Object.fromEntries(methods.map((method) => [method, call(method)])) as unknown as ImageCommands;
  }

  /** Simulated pods ask no name server. */
  get #hasDns(): boolean {
    const { disabled, runtime } = this.#start.config;
    return !disabled.has("dns") && runtime !== "simulated";
  }
}

/** Creates the Node object, and waits until it has its ranges of pod addresses. Resolves with them, joined by a comma. */
export async function requestPodCidr(
  world: World,
  client: Client,
  { nodeName, labels, taints }: NodeConfig,
): Promise<string> {
  // Keeps pods away until the kubelet reports that the node is ready.
  const notReady: Taint = { key: "node.kubernetes.io/not-ready", effect: "NoSchedule" };
  const fresh: Node = { metadata: { name: nodeName, labels }, spec: { taints: [...taints, notReady] } };
  for (;;) {
    const node = await findOrCreateNode(client, fresh);
    if (node.spec?.podCIDR) return node.spec.podCIDRs?.join() ?? node.spec.podCIDR;
    await sleep(world.clock, podCidrPollMs);
  }
}

async function findOrCreateNode(client: Client, fresh: Node): Promise<Node> {
  const name = fresh.metadata.name!;
  try {
    return await client.get(resourceReferences.nodes, { name });
  } catch (error) {
    if (!isReason(error, "NotFound")) throw error;
  }
  try {
    return await client.create(resourceReferences.nodes, fresh);
  } catch (error) {
    if (!isReason(error, "AlreadyExists")) throw error;
    return client.get(resourceReferences.nodes, { name });
  }
}
