/** The process of the HTTP proxy for Ingresses. */
import { createInformerSet, GatewayInformers, resourceReferences } from "#api/client/index.ts";
import { serviceTraffic } from "#api/index.ts";
import { sleep, type World } from "#lib/base/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";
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
import { bindAddress } from "../config/addresses.ts";
import { portUser } from "../config/cluster-ports.ts";
import type { NodeConfig } from "../config/node-config.ts";
import { dataPaths } from "../config/paths.ts";
import { RunningParts } from "../running-parts.ts";
import { superviseProcess } from "../supervision/supervisor.ts";
import { type ApiAccess, connectToApi } from "./api-access.ts";
import { serveIngressMetrics } from "./ingress-metrics.ts";
import { OpenPorts } from "./open-ports.ts";
import type { PartProgram } from "./part-program.ts";

export interface IngressSetup {
  readonly config: NodeConfig;
  readonly proxy: ApiAccess;
  /** Nodes may read the Secrets that Ingresses name. */
  readonly node: ApiAccess;
}

export type IngressMethods = {
  /** Resolves with the ports that are open. */
  readonly start: (setup: IngressSetup) => Promise<string>;
};

const closeMsMax = 10_000;
const gatewaysMsMax = 5_000;

export function ingressPart(): PartProgram<IngressMethods> {
  const parts = new RunningParts(createSystemWorld({ level: "info" }));
  return { methods: { start: (setup) => start(setup, parts) }, stop: () => parts.stop() };
}

async function start({ config, proxy, node }: IngressSetup, parts: RunningParts): Promise<string> {
  const world = createSystemWorld({ level: config.logLevel });
  superviseProcess(world);
  const client = connectToApi(proxy, "ingress");
  const informers = createInformerSet({ client, world });
  const reporter = new TrafficReporter({ world, client, name: `${config.nodeName}/ingress` });
  const classes = informers.informer(resourceReferences.ingressClasses);
  const gateways = new GatewayInformers(informers);
  const certificates = new HostCertificates({ world, client: connectToApi(node, "ingress"), load: loadTlsContext });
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
  const ports = new OpenPorts(world, { open, close: (server) => server.close(closeMsMax) });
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
    onCertificates: (wanted) => certificates.follow(wanted),
    onPorts: (wanted) => ports.follow(wanted),
    onRecord: accessLog && ((record) => accessLog.add(record)),
  });
  // Without the definitions of the Gateway API, there is nothing to wait for.
  await Promise.race([gateways.synced(), sleep(world.clock, gatewaysMsMax)]);
  await ingress.start();
  const servers = [
    open(config.httpPort, { port: config.httpPort, isSecure: false }),
    open(config.httpsPort, { port: config.httpsPort, isSecure: true }),
  ];
  const metrics = serveIngressMetrics(dataPaths(config.dataDirectory).ingressSocket, () =>
    ingress.metrics.format(limits.usage),
  );
  parts.add("ingress", async () => {
    ingress.stop();
    await Promise.all([...servers.map((server) => server.close(closeMsMax)), ports.close(), metrics.stop()]);
    reporter.stop();
    certificates.stop();
    informers.stop();
    upstream.close();
    await accessLog?.close();
  });
  return `ports ${config.httpPort} and ${config.httpsPort}`;
}

/** The file is opened by the first write, so a path that cannot be written stops no request. */
function openAccessLog(world: World, { accessLogPath: path }: NodeConfig): AccessLog | undefined {
  if (path === undefined) return undefined;
  const rotation = { bytesMax: 100 * 1024 * 1024, backupsMax: 4, ageMaxMs: 0, compresses: false };
  return new AccessLog(world, path === "-" ? standardOutput : new LogFile({ path, ...rotation, log: world.log }));
}

/** For hosts without a certificate. Browsers warn of it. */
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
