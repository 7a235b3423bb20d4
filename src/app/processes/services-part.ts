/** The process of the Service proxy and of DNS. */
import { createInformerSet, resourceReferences } from "#api/client/index.ts";
import { serviceTraffic } from "#api/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import type { KeepRunning, Running, World } from "#lib/base/index.ts";
import { neighbourDeviceFor, openNeighbourDevice } from "#node/announcer/io.ts";
import { startAnnouncer } from "#node/announcer/index.ts";
import { createDns } from "#node/dns/index.ts";
import { createDataplanes, HealthCheckPorts, NftPacketCounters, raiseConntrackSettings } from "#node/proxy/io.ts";
import { ConnectionMeter, createProxy, TrafficReporter } from "#node/proxy/index.ts";
import { clusterPorts } from "../config/cluster-ports.ts";
import type { NodeConfig } from "../config/node-config.ts";
import { dataPaths } from "../config/paths.ts";
import { RunningParts } from "../running-parts.ts";
import { superviseProcess } from "../supervision/supervisor.ts";
import { type ApiAccess, connectToApi } from "./api-access.ts";
import type { PartProgram } from "./part-program.ts";

export interface ServicesSetup {
  readonly config: NodeConfig;
  /** Absent: the part is left out. */
  readonly proxy: ApiAccess | undefined;
  readonly dns: ApiAccess | undefined;
}

/** A name and a value for `NodeReport.onPart`. */
export type ReportLine = readonly [string, string];

export type ServicesMethods = {
  readonly start: (setup: ServicesSetup) => Promise<readonly ReportLine[]>;
};

export function servicesPart(): PartProgram<ServicesMethods> {
  const parts = new RunningParts(createSystemWorld({ level: "info" }));
  return {
    methods: {
      async start({ config, proxy, dns }) {
        const world = createSystemWorld({ level: config.logLevel });
        const { keepRunning } = superviseProcess(world);
        const lines = await Promise.all([
          proxy && startProxy({ world, config, api: proxy, keepRunning }, parts),
          dns && startDns({ world, config, api: dns, keepRunning }, parts),
        ]);
        return lines.filter((line) => line !== undefined);
      },
    },
    stop: () => parts.stop(),
  };
}

interface PartContext {
  readonly world: World;
  readonly config: NodeConfig;
  readonly api: ApiAccess;
  readonly keepRunning: KeepRunning;
}

async function startProxy(context: PartContext, parts: RunningParts): Promise<ReportLine> {
  const { config, world, api, keepRunning } = context;
  let name = "";
  const start = async (): Promise<Running> => {
    const client = connectToApi(api, "kube-proxy");
    const informers = createInformerSet({ client, world });
    const dataplanes = await createDataplanes({
      world,
      mode: config.proxyMode,
      clusterCidr: config.podCidr,
      serviceCidr: config.serviceCidr,
    });
    name = dataplanes[0]!.name;
    const services = informers.informer(resourceReferences.services);
    const nodes = informers.informer(resourceReferences.nodes);
    const reporter = new TrafficReporter({ world, client, name: `${config.nodeName}/proxy` });
    const meters = new Map(
      dataplanes.map(({ family }) => [family, new ConnectionMeter(world, new NftPacketCounters(family), reporter)]),
    );
    const proxy = createProxy({
      world,
      services,
      endpointSlices: informers.informer(resourceReferences.endpointSlices),
      nodeName: config.nodeName,
      dataplanes,
      // Without DNS of this node, the address may belong to a Service with another DNS server.
      servedAddresses: config.disabled.has("dns") ? [] : [config.dnsAddress],
      healthChecks: new HealthCheckPorts(world.log),
      reserved: { nodes, ports: clusterPorts(config) },
      measured: { traffic: informers.informer(serviceTraffic), meters },
    });
    proxy.start();
    await proxy.synced;
    if (name !== "userspace") raiseConntrackSettings(dataPaths(config.dataDirectory).network, world.log);
    // Rules come first: whoever learns of the address must be served.
    const announcer = startAnnouncer({
      world,
      services,
      nodes,
      client,
      nodeName: config.nodeName,
      deviceFor: neighbourDeviceFor,
      openDevice: openNeighbourDevice,
    });
    return {
      async stop() {
        announcer.stop();
        await proxy.stop();
        for (const each of [...meters.values(), reporter]) each.stop();
        informers.stop();
      },
    };
  };
  const running = await keepRunning("proxy", start);
  parts.add("proxy", async () => running.stop());
  return ["services", name];
}

async function startDns({ config, world, api, keepRunning }: PartContext, parts: RunningParts): Promise<ReportLine> {
  const { dnsAddress: address, clusterDomain: domain } = config;
  const start = async (): Promise<Running> => {
    const informers = createInformerSet({ client: connectToApi(api, "dns"), world });
    const dns = createDns({
      world,
      services: informers.informer(resourceReferences.services),
      endpointSlices: informers.informer(resourceReferences.endpointSlices),
      address,
      domain,
      networks: [config.podCidr, config.serviceCidr].flatMap((ranges) => ranges.split(",")),
    });
    await dns.start();
    return {
      async stop() {
        await dns.stop();
        informers.stop();
      },
    };
  };
  const running = await keepRunning("DNS", start);
  parts.add("DNS", async () => running.stop());
  return ["dns", `${address} for ${domain}`];
}
