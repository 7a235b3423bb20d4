/** The HTTP proxy subprocess. It drops root before it reads any data from a client or a tenant. */
import { createInformerSet, resourceReferences } from "#api/client/index.ts";
import { serviceTraffic } from "#api/index.ts";
import {
  type ComponentRunner,
  defineComponent,
  defineComponentSlot,
  type ComponentEnvironment,
  type StartedComponent,
  startedComponent,
} from "#app/components/index.ts";
import { reservedPortPurpose, proxyBindAddress } from "#app/config/index.ts";
import {
  agentIpcChannel,
  type AgentIpcChannel,
  connectToApi,
  egressInputOf,
  type IngressSetup,
  offlineCache,
  offlineCacheComponentFor,
  type SubprocessMethods,
} from "#app/subprocesses/index.ts";
import { type Clock, errorMessage, isLoopbackIp, raceTimeout } from "#lib/base/index.ts";
import { ConnectionPool, createClientLimits, loadTlsContext } from "#lib/http/io.ts";
import { confineProcess, limitReceiveWindow } from "#lib/linux/io.ts";
import { createCa, createChallengeCertificate, issueCertificate } from "#lib/pki/index.ts";
import { type OfflineCache, withCache } from "#node/offline-mode/index.ts";
import { TrafficReporter } from "#node/proxy/index.ts";
import type { RouteTraffic } from "../api/route-traffic.ts";
import { GatewayInformers } from "../api/gateway-informers.ts";
import { hostClaims } from "../api/kinds/host-claim.ts";
import { localhostClientsAnnotation } from "../api/localhost-clients.ts";
import {
  AccessLog,
  watchTlsAlpnChallenge,
  IngressProxy,
  ServiceTrafficMeter,
  createReferencedDataWatcher,
} from "../proxy/index.ts";
import { acceptConnections, nativeProxyOptions } from "../proxy/io.ts";
import { OpenPorts } from "./open-ports.ts";
import { proxyUid } from "./proxy-user.ts";
import { type IngressState, computeProbeToken, serveIngressSocket } from "./state-socket.ts";

const ingressSetup = defineComponentSlot<IngressSetup>("the setup of the HTTP proxy");

/** Time for downloads and WebSockets to finish after a new proxy has taken over. */
const finishMsMax = 3_600_000;
const gatewaysMsMax = 5_000;
const addressesAgeMsMax = 1_000;

export function ingressMethods(runner: ComponentRunner): SubprocessMethods["ingress"] {
  let ingress: IngressProxy | undefined;
  let ejectedNodes: ReadonlySet<string> = new Set();
  return {
    async start(setup) {
      runner.provide(ingressSetup, setup);
      await runner.start([offlineCacheComponentFor("ingress"), httpProxy, routes]);
      ({ ingress } = runner.get(httpProxy));
      ingress.setEjectedNodes(ejectedNodes);
    },
    useEjectedNodes(names) {
      ejectedNodes = new Set(names);
      ingress?.setEjectedNodes(ejectedNodes);
    },
  };
}

const httpProxy = defineComponent({
  name: "http-proxy",
  runsIn: "ingress",
  needs: { setup: ingressSetup, agent: agentIpcChannel, cache: offlineCache },
  start: (context) => startHttpProxy(context),
  health: ({ ports }) => ports.problems,
});

/** A separate component, because a failing backend is the route owner's problem and not a node failure. */
const routes = defineComponent({
  name: "routes",
  runsIn: "ingress",
  needs: { httpProxy },
  start: ({ httpProxy: { ingress } }) => startedComponent(ingress, () => undefined),
  health: (ingress) => ingress.problems(),
});

interface HttpProxy {
  readonly ingress: IngressProxy;
  readonly ports: OpenPorts;
}

async function startHttpProxy({
  world,
  config,
  paths,
  setup: { api },
  agent,
  cache,
}: ComponentEnvironment & {
  readonly setup: IngressSetup;
  readonly agent: AgentIpcChannel;
  readonly cache: OfflineCache;
}): Promise<StartedComponent<HttpProxy>> {
  const secret = world.random.uuid();
  const limits = createClientLimits();
  const report = {
    metrics: () => "",
    state: (): IngressState => ({ ports: [], secret }),
    traffic: (): readonly RouteTraffic[] => [],
    failedRequests: (() => []) as IngressProxy["failedRequests"]["list"],
    checkRoutes: (async () => "the HTTP proxy is starting") as IngressProxy["checkRoutes"],
  };
  serveIngressSocket(paths.ingressSocket, report);
  confine();

  const client = withCache(connectToApi(api, "ingress"), cache);
  const informers = createInformerSet({ client, world });
  const reporter = new TrafficReporter({ world, client, name: `${config.nodeName}/ingress` });
  const classes = informers.informer(resourceReferences.ingressClasses);
  const policies = informers.informer(resourceReferences.networkPolicies);
  policies.addIndex("namespace", ({ metadata }) => [metadata.namespace]);
  const nodes = informers.informer(resourceReferences.nodes);
  const gateways = new GatewayInformers(informers);
  const accessLog =
    config.accessLogPath === undefined
      ? undefined
      : new AccessLog(world, { write: (lines) => agent.call("writeAccessLog", lines), close: async () => undefined });
  const webPorts = [
    [config.httpPort, { port: config.httpPort, isSecure: false }],
    [config.httpsPort, { port: config.httpsPort, isSecure: true }],
  ] as const;
  const socketAt = (port: number) => ({ protocol: "tcp", address: proxyBindAddress(config, port), port }) as const;
  const ports = new OpenPorts(world, {
    async open(port, wanted) {
      const { fd } = await agent.openSocket(socketAt(port));
      // A tenant can choose the node port of a Gateway's Service, and must not receive loopback traffic on that port.
      const acceptsClient =
        reservedPortPurpose(config, port) === "NodePorts" ? (from: string) => !isLoopbackIp(from) : undefined;
      return acceptConnections(ingress, { ...wanted, at: { fd }, localPort: port, limits, acceptsClient });
    },
    release: (port) => agent.call("closeSocket", socketAt(port)),
  });
  const egressInput = egressInputOf(config);
  const ingress: IngressProxy = new IngressProxy({
    ...nativeProxyOptions,
    world,
    upstream: new ConnectionPool({ limitReceiveWindow }),
    classes,
    gateways,
    nodeName: config.nodeName,
    clusterDomain: config.clusterDomain,
    egress: {
      ...egressInput,
      nodes: () => nodes.list(),
      hasNetworkPolicies: (namespace) => !policies.hasSynced || policies.byIndex("namespace", namespace).length > 0,
    },
    ingresses: informers.informer(resourceReferences.ingresses),
    services: informers.informer(resourceReferences.services),
    endpointSlices: informers.informer(resourceReferences.endpointSlices),
    claims: informers.informer(hostClaims),
    watch: createReferencedDataWatcher(world, client),
    defaultCertificate: await ownCertificate(world.clock.now()),
    findChallenge: watchTlsAlpnChallenge({
      log: world.log,
      classes,
      async certify(host, keyAuthorization) {
        const { certificate, key } = await createChallengeCertificate({
          host,
          keyAuthorization,
          nowMs: world.clock.now(),
        });
        return loadTlsContext({ cert: certificate, key });
      },
    }),
    ports: [config.httpPort, config.httpsPort],
    userOfPort: (port) => reservedPortPurpose(config, port),
    measured: new ServiceTrafficMeter(informers.informer(serviceTraffic), reporter),
    isLocalhostClient: cachedAddressCheck(world.clock, () => [
      ...egressInput.localAddresses(),
      ...(nodes.get(config.nodeName)?.metadata.annotations?.[localhostClientsAnnotation]?.split(/\s*,\s*/) ?? []),
    ]),
    proofForProbe: (prober) => computeProbeToken({ secret, client: prober }),
    onPorts(ofGateways, hasIngresses, held) {
      const wanted = webPorts.filter(([port]) => hasIngresses || ofGateways.has(port));
      ports.follow(new Map([...ofGateways, ...wanted].filter(([port]) => !held.has(port))));
    },
    onRecord: accessLog && ((record) => accessLog.add(record)),
  });
  // Without the Gateway API CRDs, the informers never sync.
  await raceTimeout(world.clock, gatewaysMsMax, { result: gateways.synced(), late: undefined });
  await Promise.all([policies.synced, ingress.start()]);
  await ports.settled;
  report.metrics = () => ingress.metrics.format(limits.usage);
  report.traffic = () => ingress.metrics.takeTraffic();
  report.failedRequests = (namespace, objects) => ingress.failedRequests.list(namespace, objects);
  report.checkRoutes = (version) => ingress.checkRoutes(version);
  report.state = () => ({ ports: ports.list(), secret });
  await agent.call("completeHandover");
  return startedComponent({ ingress, ports }, async () => {
    ingress.stop();
    reporter.stop();
    informers.stop();
    await ports.stop();
    await accessLog?.close();
    if (ports.list().length > 0) await agent.finishServing(() => ports.close(finishMsMax));
  });
}

/** Listing the node's addresses is too slow to repeat for each request. */
function cachedAddressCheck(clock: Clock, list: () => readonly string[]): (address: string) => boolean {
  let cached = { atMs: -Infinity, addresses: new Set<string>() };
  return (address) => {
    const nowMs = clock.monotonicMs();
    if (nowMs - cached.atMs > addressesAgeMsMax) cached = { atMs: nowMs, addresses: new Set(list()) };
    return address !== "" && cached.addresses.has(address);
  };
}

function confine(): void {
  try {
    confineProcess(proxyUid);
  } catch (error) {
    const remedy = `The kernel must support seccomp filters, and a container must map the user ${proxyUid}.`;
    throw new Error(
      `the proxy serves nothing because it cannot drop its privileges: ${errorMessage(error)}. ${remedy}`,
      { cause: error },
    );
  }
}

/** Creates the fallback certificate for hosts that have none. Browsers do not trust it. */
async function ownCertificate(nowMs: number): Promise<{ readonly cert: string; readonly key: string }> {
  const commonName = "kubun: no certificate for this host";
  const authority = await createCa({ commonName, nowMs, validDays: 3650 });
  const dnsNames = ["ingress.kubun.invalid"];
  const { certificate, key } = await issueCertificate(authority, {
    commonName,
    dnsNames,
    usages: ["server"],
    nowMs,
    validDays: 3650,
  });
  return { cert: certificate, key };
}
