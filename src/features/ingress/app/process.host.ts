/**
 * Starts the HTTP proxy subprocess only when the cluster has an Ingress or a Gateway to serve, so that clusters without
 * either save the memory. `subprocess.ts` defines the subprocess's components.
 */
import { type Client, createInformerSet, resourceReferences } from "#api/client/index.ts";
import { nodeAccess, startSubprocess, subprocesses, subprocessHealth } from "#app/common/index.ts";
import { defineHostComponent, startedComponent } from "#app/components/index.ts";
import { hasIngress, hasRealPods, type NodeConfig, reservedPortPurpose, proxyBindAddress } from "#app/config/index.ts";
import { checkPort } from "#app/preflight/index.ts";
import type { AgentMethods } from "#app/subprocesses/index.ts";
import { cidrsOf, type World } from "#lib/base/index.ts";
import { LogFile, standardOutput } from "#lib/log-file/index.ts";
import type { OfflineMode } from "#node/offline-mode/index.ts";
import { gatewayResources } from "../api/kinds/gateway-api.ts";
import { isManagedGateway, managedIngresses } from "../api/routing/index.ts";
import { openApiRelay } from "./relay.ts";
import { pinSourceAddress } from "./source-address.ts";

export const ingressProcess = defineHostComponent({
  name: "ingress",
  runsIn: "agent",
  isEnabled: hasIngress,
  needs: { subprocesses, access: nodeAccess },
  onError: "restart",
  // A proxy left by a previous agent must be taken over, even if there is nothing left to route.
  condition: async ({ world, access, subprocesses }, signal) =>
    subprocesses.sockets.ingress.hasPredecessor
      ? undefined
      : waitForFirstRoute(world, access.proxyClient(), subprocesses.offlineMode, signal),
  async start({ world, config, subprocesses, access }, lifecycle) {
    await using stack = new AsyncDisposableStack();
    if (hasRealPods(config)) {
      // Imported lazily, because a node without routes has no use for this code.
      const { probeNftables } = await import("#node/proxy/io.ts");
      const podCidrs = cidrsOf(config.podCidr).filter(({ family }) => probeNftables(family) === undefined);
      stack.defer(pinSourceAddress(world.clock, podCidrs, lifecycle.fail));
    }
    const relay = stack.use(openApiRelay(await access.proxyTransport()));
    const accessLog = openAccessLog(world, config);
    stack.defer(() => accessLog?.close());
    const subprocess = subprocesses.open("ingress", {
      config: configOfProxy(config),
      environment: pick(process.env, inheritedVariables),
      methods: ({ openSocket }) => ({
        openSocket: (address) => openPort(config, address, openSocket),
        writeAccessLog: async (lines) => accessLog?.write(lines),
      }),
    });
    stack.use(
      await startSubprocess(subprocess, lifecycle, async () => {
        await subprocess.call("start", { api: relay.access });
        const at = `ports ${config.httpPort} and ${config.httpsPort}`;
        world.log.info("the HTTP proxy for Ingresses is ready", { at });
      }),
    );
    return startedComponent(subprocess, stack.move());
  },
  health: subprocessHealth,
});

const inheritedVariables = ["NODE_EXTRA_CA_CERTS", "SSL_CERT_FILE", "SSL_CERT_DIR", "TZ"] as const;

const pick = <T extends object, Key extends keyof T>(object: T, keys: readonly Key[]) =>
  Object.fromEntries(keys.map((key) => [key, object[key]])) as Pick<T, Key>;

/**
 * The proxy faces the internet, so it receives only the settings that it reads. Other settings contain tokens and keys.
 */
const configOfProxy = (config: NodeConfig) =>
  pick(config, [
    ...(["logLevel", "dataDirectory", "nodeName", "clusterDomain", "accessLogPath", "podCidr", "serviceCidr"] as const),
    ...(["httpPort", "httpsPort", "nodePorts", "apiPort", "kubeletPort", "peerPort", "etcdListen"] as const),
  ]);

/**
 * Opens a TCP port for the proxy, provided that a Gateway could use that port. Errors include the cause and a remedy.
 */
function openPort(config: NodeConfig, { port }: { readonly port: number }, open: AgentMethods["openSocket"]): boolean {
  const user = reservedPortPurpose(config, port);
  if (user === "SSH" || user === "the cluster") throw new Error(`the nodes use port ${port} for ${user}`);
  const address = proxyBindAddress(config, port);
  try {
    return open({ protocol: "tcp", address, port });
  } catch (error) {
    const flag = user === "HTTP" ? "--http-port" : user === "HTTPS" ? "--https-port" : "the Gateway listener";
    checkPort({ address, port, flag, needs: "the HTTP proxy" });
    throw error;
  }
}

/** The file is opened on the first write, so an unwritable path does not block requests. */
function openAccessLog({ log }: World, { accessLogPath: path }: NodeConfig) {
  if (path === undefined) return undefined;
  const rotation = { bytesMax: 100 * 1024 * 1024, backupsMax: 4, ageMaxMs: 0, compresses: false };
  return path === "-" ? standardOutput : new LogFile({ path, ...rotation, log });
}

/**
 * Resolves when the cluster has an Ingress or Gateway that kubun serves, when the node is in offline mode with cached
 * routes, or when `signal` aborts.
 */
async function waitForFirstRoute(
  world: World,
  client: Client,
  offlineMode: OfflineMode,
  signal: AbortSignal,
): Promise<void> {
  const informers = createInformerSet({ client, world });
  const ingresses = informers.informer(resourceReferences.ingresses);
  const classes = informers.informer(resourceReferences.ingressClasses);
  const gateways = informers.informer(gatewayResources.gateways);
  const gatewayClasses = informers.informer(gatewayResources.classes);
  const { promise, resolve } = Promise.withResolvers<void>();
  const check = (): void => {
    const isServed = managedIngresses(ingresses, classes).length > 0;
    if (isServed || [...gateways.list()].some((each) => isManagedGateway(each, gatewayClasses))) resolve();
  };
  for (const each of [ingresses, classes, gateways, gatewayClasses] as const) each.subscribe(check);
  signal.addEventListener("abort", () => resolve());
  const hasRoutes = Promise.race([promise.then(() => true), informers.synced().then(() => false)]);
  const isNeeded = Promise.race([promise, offlineMode.canStart("ingress")]);
  // The last route may have been deleted while the node was down. The private keys that were cached for it must not
  // stay on the node.
  if ((await Promise.race([hasRoutes, isNeeded])) === false) await offlineMode.discard("ingress");
  await isNeeded;
  informers.stop();
}
