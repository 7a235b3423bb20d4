/** The subprocess of the HTTP proxy for Ingresses. */
import { serviceTraffic } from "#api/index.ts";
import { createInformerSet, GatewayInformers, resourceReferences } from "#api/client/index.ts";
import { sleep, type World } from "#lib/base/index.ts";
import { ConnectionPool, createClientLimits, type HttpServer, loadTlsContext } from "#lib/http/io.ts";
import { LogFile, standardOutput } from "#lib/log-file/index.ts";
import { createAuthority, createChallengeCertificate, issueCertificate } from "#lib/pki/index.ts";
import {
  AccessLog,
  followTlsChallenge,
  type GatewayPort,
  HostCertificates,
  IngressProxy,
  MeasuredServices,
} from "#node/ingress/index.ts";
import { acceptConnections } from "#node/ingress/io.ts";
import { TrafficReporter } from "#node/proxy/index.ts";
import { defineComponent, defineSlot, type Environment, type Started, started } from "../../components/component.ts";
import type { ComponentRunner } from "../../components/runner.ts";
import { bindAddress } from "../../config/addresses.ts";
import { portUser } from "../../config/cluster-ports.ts";
import type { NodeConfig } from "../../config/node-config.ts";
import { checkPort } from "../../preflight/check-port.ts";
import { connectToApi } from "../api-access.ts";
import { proofFor, serveIngressSocket } from "../ingress-socket.ts";
import type { IngressSetup, SubprocessMethods } from "../protocol.ts";
import { OpenPorts } from "./open-ports.ts";

const ingressSetup = defineSlot<IngressSetup>("the setup of the HTTP proxy");

const closeMsMax = 10_000;
const gatewaysMsMax = 5_000;

export const ingressMethods = (runner: ComponentRunner): SubprocessMethods["ingress"] => ({
  async start(setup) {
    runner.provide(ingressSetup, setup);
    await runner.start([httpProxy]);
  },
});

const httpProxy = defineComponent({
  name: "HTTP proxy",
  runsIn: "ingress",
  needs: { setup: ingressSetup },
  start: ({ world, config, paths, setup }) => startHttpProxy(setup, { world, config, paths }),
  health: (ports) => ports.problem,
});

async function startHttpProxy(
  { proxy, kubelet }: IngressSetup,
  { world, config, paths }: Omit<Environment, "print">,
): Promise<Started<OpenPorts>> {
  const client = connectToApi(proxy, "ingress");
  const informers = createInformerSet({ client, world });
  const reporter = new TrafficReporter({ world, client, name: `${config.nodeName}/ingress` });
  const classes = informers.informer(resourceReferences.ingressClasses);
  const gateways = new GatewayInformers(informers);
  const certificates = new HostCertificates({ world, client: connectToApi(kubelet, "ingress"), load: loadTlsContext });
  const findChallenge = followTlsChallenge({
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
  });
  const upstream = new ConnectionPool();
  const limits = createClientLimits();
  const accessLog = openAccessLog(world, config);
  const tls = { ...(await ownCertificate(world.clock.now())), findChallenge };
  const open = (localPort: number, { port, isSecure }: GatewayPort): HttpServer =>
    acceptConnections(ingress, {
      hostname: bindAddress(config),
      localPort,
      port,
      limits,
      tls: isSecure ? { ...tls, find: (name) => certificates.find(name, localPort) } : undefined,
    });
  const webPorts = [
    [config.httpPort, { port: config.httpPort, isSecure: false }],
    [config.httpsPort, { port: config.httpsPort, isSecure: true }],
  ] as const;
  const flags = { [config.httpPort]: "--http-port", [config.httpsPort]: "--https-port" };
  const ports = new OpenPorts(world, {
    open(port, wanted) {
      checkPort({
        address: bindAddress(config),
        port,
        flag: flags[port] ?? "the listener of the Gateway",
        needs: "the HTTP proxy",
      });
      return open(port, wanted);
    },
    close: (server) => server.close(closeMsMax),
  });
  const secret = world.random.uuid();
  const ingress = new IngressProxy({
    world,
    upstream,
    classes,
    gateways,
    nodeName: config.nodeName,
    ingresses: informers.informer(resourceReferences.ingresses),
    services: informers.informer(resourceReferences.services),
    endpointSlices: informers.informer(resourceReferences.endpointSlices),
    ports: [config.httpPort, config.httpsPort],
    userOfPort: (port) => portUser(config, port),
    measured: new MeasuredServices(informers.informer(serviceTraffic), reporter),
    proofForProbe: (client) => proofFor({ secret, client }),
    onCertificates: (wanted) => certificates.follow(wanted),
    onPorts(ofGateways, hasIngresses) {
      const wanted = webPorts.filter(([port]) => hasIngresses || ofGateways.has(port));
      ports.follow(new Map([...ofGateways, ...wanted]));
    },
    onRecord: accessLog && ((record) => accessLog.add(record)),
  });
  // Without the definitions of the Gateway API, there is nothing to wait for.
  await Promise.race([gateways.synced(), sleep(world.clock, gatewaysMsMax)]);
  await ingress.start();
  const socket = serveIngressSocket(paths.ingressSocket, {
    metrics: () => ingress.metrics.format(limits.usage),
    state: () => ({ ports: ports.list(), secret }),
  });
  return started(ports, async () => {
    ingress.stop();
    await Promise.all([ports.close(), socket.stop()]);
    reporter.stop();
    certificates.stop();
    informers.stop();
    upstream.close();
    await accessLog?.close();
  });
}

/** The file is opened by the first write, so a path that cannot be written stops no request. */
function openAccessLog(world: World, { accessLogPath: path }: NodeConfig): AccessLog | undefined {
  if (path === undefined) return undefined;
  const rotation = { bytesMax: 100 * 1024 * 1024, backupsMax: 4, ageMaxMs: 0, compresses: false };
  return new AccessLog(world, path === "-" ? standardOutput : new LogFile({ path, ...rotation, log: world.log }));
}

/** Makes the certificate for hosts that have none. Browsers warn of it. */
async function ownCertificate(nowMs: number): Promise<{ readonly cert: string; readonly key: string }> {
  const commonName = "kubun: no certificate for this host";
  const authority = await createAuthority({ commonName, nowMs, validDays: 3650 });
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
