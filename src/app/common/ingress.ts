/**
 * Runs the subprocess of the HTTP proxy, from the moment at which the cluster has an Ingress or a Gateway for it. Other
 * clusters save its memory. `subprocesses/ingress/index.ts` lists the components in there.
 */
import { type Client, createInformerSet, resourceReferences } from "#api/client/index.ts";
import { gatewayResources } from "#api/index.ts";
import { isServedGateway, servedIngresses } from "#api/routing/index.ts";
import type { World } from "#lib/base/index.ts";
import { defineComponent } from "../components/component.ts";
import { nodeAccess } from "./node.ts";
import { startSubprocess, subprocesses, subprocessHealth } from "./subprocesses.ts";

export const ingressProcess = defineComponent({
  name: "ingress",
  runsIn: "agent",
  isEnabled: ({ disabled, runtime }) => !disabled.has("ingress") && runtime !== "simulated",
  needs: { subprocesses, access: nodeAccess },
  onError: "restart",
  condition: ({ world, access }, signal) => waitForFirstRoute(world, access.proxyClient(), signal),
  start({ world, config, subprocesses, access }, lifecycle) {
    const subprocess = subprocesses.open("ingress");
    return startSubprocess(subprocess, lifecycle, async () => {
      const { kubelet, proxy } = access.credentials;
      await subprocess.call("start", { kubelet, proxy });
      const at = `ports ${config.httpPort} and ${config.httpsPort}`;
      world.log.info("the HTTP proxy for Ingresses is ready", { at });
    });
  },
  health: subprocessHealth,
});

/** Resolves when the cluster has an Ingress or a Gateway that kubun serves, or when `signal` aborts. */
async function waitForFirstRoute(world: World, client: Client, signal: AbortSignal): Promise<void> {
  const informers = createInformerSet({ client, world });
  const ingresses = informers.informer(resourceReferences.ingresses);
  const classes = informers.informer(resourceReferences.ingressClasses);
  const gateways = informers.informer(gatewayResources.gateways);
  const gatewayClasses = informers.informer(gatewayResources.classes);
  const { promise, resolve } = Promise.withResolvers<void>();
  const check = (): void => {
    const hasIngress = servedIngresses(ingresses, classes).length > 0;
    if (hasIngress || [...gateways.list()].some((each) => isServedGateway(each, gatewayClasses))) resolve();
  };
  for (const each of [ingresses, classes, gateways, gatewayClasses] as const) each.subscribe(check);
  signal.addEventListener("abort", () => resolve());
  await promise;
  informers.stop();
}
