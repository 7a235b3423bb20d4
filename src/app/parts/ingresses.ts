/** Starts the process of the HTTP proxy when the cluster has an Ingress or a Gateway for it. Other clusters save its memory. */
import { gatewayResources } from "#api/index.ts";
import { type Client, createInformerSet, resourceReferences } from "#api/client/index.ts";
import { isServedGateway, servedIngresses } from "#api/routing/index.ts";
import { sleep } from "#lib/base/index.ts";
import type { StartContext } from "../node.ts";
import type { IngressMethods, IngressSetup } from "../processes/ingress-part.ts";
import { PartProcess } from "../processes/part-process.ts";
import { agentCommand } from "./runtime.ts";

/** While another program has port 80 or 443. */
const retryMs = 10_000;

export class Ingresses {
  readonly #context: StartContext;
  #process: PartProcess<IngressMethods> | undefined;
  #isStopped = false;

  constructor(context: StartContext) {
    this.#context = context;
  }

  get process(): PartProcess<IngressMethods> | undefined {
    return this.#process;
  }

  start(client: Client, setup: IngressSetup): void {
    const { world, parts } = this.#context;
    const informers = createInformerSet({ client, world });
    const ingresses = informers.informer(resourceReferences.ingresses);
    const classes = informers.informer(resourceReferences.ingressClasses);
    const gateways = informers.informer(gatewayResources.gateways);
    const gatewayClasses = informers.informer(gatewayResources.classes);
    const check = (): void => {
      const hasIngress = servedIngresses(ingresses, classes).length > 0;
      const hasGateway = [...gateways.list()].some((each) => isServedGateway(each, gatewayClasses));
      if (!hasIngress && !hasGateway) return;
      informers.stop();
      if (this.#process === undefined) void this.#open(setup);
    };
    for (const each of [ingresses, classes, gateways, gatewayClasses] as const) each.subscribe(check);
    parts.add("ingress", async () => {
      this.#isStopped = true;
      informers.stop();
      await this.#process?.stop();
    });
  }

  async #open(setup: IngressSetup): Promise<void> {
    const { world, supervisor } = this.#context;
    while (!this.#isStopped) {
      const process = new PartProcess<IngressMethods>({
        world,
        name: "ingress",
        agentCommand: agentCommand(),
        onRestart: () => supervisor.countRestart("ingress"),
      });
      this.#process = process;
      try {
        world.log.info("the HTTP proxy for Ingresses is ready", { at: await process.setUp("start", setup) });
        return;
      } catch (error) {
        world.log.warn("the HTTP proxy for Ingresses cannot start; trying again", { error });
        await process.stop();
      }
      await sleep(world.clock, retryMs);
    }
  }
}
