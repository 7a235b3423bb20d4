/** A server: a node with the API server and, unless the store is an external etcd, a replica of the store. */
import type { Client } from "#api/client/index.ts";
import { publicKeyOf } from "#lib/pki/index.ts";
import { type NodeRecord, ProbeResponder, putNode } from "#store/cluster/index.ts";
import { releasePorts } from "#node/proxy/io.ts";
import { cidrsOf, equalJson, isLoopbackIp, joinHostPort, sleep, within, type World } from "#lib/base/index.ts";
import { StorageError } from "#store/mvcc/index.ts";
import { LiveCertificates } from "./certificates/live-certificates.ts";
import { kubeletTls } from "./certificates/live-options.ts";
import { catchUpWithAuthorities, renewAllCertificates, type RenewingServer } from "./certificates/renewal.ts";
import { type Addresses, chooseAddresses } from "./config/addresses.ts";
import { clusterPorts } from "./config/cluster-ports.ts";
import type { NodeConfig } from "./config/node-config.ts";
import { writeNodeFile } from "./config/node-file.ts";
import { loadPki } from "./config/server-certificates.ts";
import { serveControlSocket } from "./control/socket.ts";
import { component, localClient, nodeUser } from "./identities.ts";
import { runLeaderTasks } from "./leader-tasks.ts";
import { leaveCluster } from "./membership/leave.ts";
import type { StartContext } from "./node.ts";
import { listenForClients, startApiServer } from "./parts/api-server.ts";
import { Backups } from "./parts/backups.ts";
import { startEncryption } from "./parts/encryption.ts";
import { etcdTls, serveEtcdApi } from "./parts/etcd-api.ts";
import { startHistory } from "./parts/history.ts";
import { reportLostEntries } from "./parts/lost-entries.ts";
import type { NodeRecordWatcher } from "./parts/node-record-watcher.ts";
import { NodeParts, requestPodCidr } from "./parts/node-parts.ts";
import { firstNodeCidr } from "./parts/runtime.ts";
import { tryConnect } from "./parts/try-connect.ts";
import { openNodeStore } from "./parts/store.ts";
import { followUpgrades, removeUploads } from "./parts/upgrades.ts";
import { ApiSocket } from "./processes/api-access.ts";
import { servesEtcd } from "./preflight/preflight.ts";
import type { ServerContext } from "./server-context.ts";

export async function startServer(start: StartContext): Promise<void> {
  const { config, paths, world, node, parts, report } = start;
  // The first node of a cluster always has the first range of pod addresses, so its runtime need not wait for the API.
  const isFirst = node.cluster.isFounder && node.cluster.isRestored !== true;
  const knownCidr = node.nodePodCidr ?? (isFirst ? firstNodeCidr(config.podCidr) : undefined);
  const nodeParts = new NodeParts(start);
  const preparing = knownCidr === undefined ? undefined : nodeParts.prepare(knownCidr);
  const { addresses: firstAddresses, certificates } = await loadCertificates(start, preparing);
  report.onPart("node", `${config.nodeName} at ${firstAddresses.internal.join(" and ")}`);
  report.onPart("data", paths.root);

  const { pki } = certificates;
  const leaving = { isRequested: false, isRemoved: false };
  const onRemoved = (): boolean => (leaving.isRemoved = leaving.isRequested);
  const store = await openNodeStore({ world, config, paths, node, pki, onRemoved });
  parts.add("store", () => store.close());
  certificates.follow(["peer", "peerCa"], () => store.reload(pki));
  if (config.datastore) report.onPart("store", store.description);
  await waitForStore({ ...start, store, certificates }, firstAddresses);

  const past = startHistory(start, store.storage);
  const encryption = await startEncryption(start, { store, certificates });
  const backups = new Backups({ world, config, paths, store });
  const apiServer = await startApiServer({
    ...start,
    store,
    past,
    encryption,
    certificates,
    pki,
    addresses: firstAddresses,
  });
  parts.add("API server", () => apiServer.close());
  await apiServer.ready;

  const nodeClient = localClient(apiServer, { user: nodeUser(config.nodeName), part: "kubelet" });
  const gateways = await (preparing ?? nodeParts.prepare(await podCidrOf(start, nodeClient)));
  const addresses = chooseAddresses(config, gateways);
  const control = serveControlSocket(paths.root, {
    images: nodeParts.images,
    processes: () => nodeParts.status(),
    backups,
    encryption,
    storage: store.storage,
    member: store.member,
    supervisor: start.supervisor,
    rotateCertificates: () => renewAllCertificates({ ...start, store, certificates }, addresses),
    leave: (request) => {
      leaving.isRequested = true;
      const { member } = store;
      const isRemoved = (): boolean => leaving.isRemoved;
      return leaveCluster({ world, parts, member, client: nodeClient, isRemoved, onLeft: start.setLeft }, request);
    },
  });
  parts.add("control socket", () => control.close());
  const context: ServerContext = {
    ...start,
    store,
    past,
    encryption,
    backups,
    certificates,
    pki,
    apiServer,
    addresses,
  };
  removeUploads(start);
  const records = await listenForClients(context);
  writeNodeFile(paths.node, start.nodeFile());
  await putNode(store.storage, ownRecord(context));
  const { storage } = store;
  const responder = new ProbeResponder({ world, storage, name: config.nodeName, connect: tryConnect });
  responder.start();
  parts.add("probes of silent nodes", async () => responder.stop());
  if (store.member) {
    const { member } = store;
    const stop = reportLostEntries({ world, client: nodeClient, nodeName: config.nodeName, member });
    parts.add("reports of lost log entries", async () => stop());
  }
  const settled = Promise.withResolvers<void>();
  runLeaderTasks(context, settled.resolve);
  await startEtcdApi(context, records);
  const api = start.supervisor.tolerate("a request", () => new ApiSocket(paths.apiSocket, apiServer));
  parts.add("API socket", () => api.close());
  const proxyUser = component("system:kube-proxy");
  await nodeParts.start({
    client: localClient(apiServer, { user: proxyUser, part: "agent" }),
    role: "server",
    addresses,
    api: {
      kubelet: api.accessFor(nodeUser(config.nodeName)),
      proxy: api.accessFor(proxyUser),
      dns: api.accessFor(component("system:dns")),
    },
    tls: kubeletTls(pki),
  });
  certificates.follow(["kubeletServer", "kubeletClient", "kubeletCa", "ca"], () => {
    nodeParts.useCertificates(kubeletTls(pki)).catch((error: unknown) => {
      world.log.warn("the kubelet did not take its new certificates", { error });
    });
  });
  followUpgrades(start, {
    storage,
    client: nodeClient,
    processes: () => nodeParts.status(),
    tls: () => ({ ca: pki.ca.trusted, cert: pki.admin.certificate, key: pki.admin.key }),
  });
  // A new cluster is ready when its controllers have made the ServiceAccounts, the IngressClass and their definitions.
  if (isFirst && start.isFirstStart && store.member) {
    await within(world.clock, settleMsMax, { result: settled.promise, late: undefined });
  }
}

const settleMsMax = 10_000;

/**
 * Makes the certificates while the kubelet's process prepares the pod network. A machine without an address of its own
 * uses a gateway of that network, and then some certificates are issued again.
 */
async function loadCertificates(
  start: StartContext,
  gateways: Promise<readonly string[] | undefined> | undefined,
): Promise<{ readonly addresses: Addresses; readonly certificates: LiveCertificates }> {
  const loading = Promise.try(() => loadPki(start, chooseAddresses(start.config)));
  // After a failure the data directory may be removed, so nothing may be writing to it.
  await Promise.allSettled([gateways, loading]);
  const addresses = chooseAddresses(start.config, await gateways);
  const pki = await loading;
  const usesGateway = !equalJson(addresses, chooseAddresses(start.config));
  return { addresses, certificates: new LiveCertificates(usesGateway ? await loadPki(start, addresses) : pki) };
}

async function podCidrOf({ config, world }: StartContext, client: Client): Promise<string> {
  const hasPods = config.runtime !== "simulated" && !config.disabled.has("kubelet");
  return hasPods ? requestPodCidr(world, client, config) : firstNodeCidr(config.podCidr);
}

/** Resolves when this replica has everything that the cluster had committed at the time of the call. */
async function waitForStore(server: RenewingServer, addresses: Addresses): Promise<void> {
  const { config, world, report, store } = server;
  for (let waitedMs = 0; ; waitedMs += pollMs) {
    try {
      await store.storage.range({ key: "/kubun/", countOnly: true });
      return;
    } catch (error) {
      if (!(error instanceof StorageError) || error.type === "Closed") throw error;
      if (waitedMs === 0) report.onPart("waiting", "for the other servers");
      if (waitedMs === patienceMs) releaseClusterPorts(config, world);
      if (waitedMs % patienceMs === 0 && waitedMs > 0) await catchUpWithAuthorities(server, addresses);
      await sleep(world.clock, pollMs);
    }
  }
}

const pollMs = 100;
/** Time after which Service rules in the kernel are suspected to keep this server from the others. */
const patienceMs = 5_000;

function releaseClusterPorts(config: NodeConfig, { log }: World): void {
  if (config.disabled.has("proxy")) return;
  const ports = clusterPorts(config);
  const count = cidrsOf(config.serviceCidr).reduce((sum, serviceCidr) => sum + releasePorts({ ports, serviceCidr }), 0);
  if (count > 0) log.warn(`removed ${count} Service rules that redirected the traffic between servers`);
}

function ownRecord({ config, node, store, addresses, pki }: ServerContext): NodeRecord {
  return {
    name: config.nodeName,
    role: "server",
    wants: config.role === "voter" ? "voter" : "auto",
    memberId: node.cluster.memberId,
    peerAddress: store.member === undefined ? "" : joinHostPort(addresses.node, config.peerPort),
    address: addresses.node,
    endpoint: isLoopbackIp(addresses.advertise) ? "" : addresses.advertise,
    apiPort: config.apiPort,
    etcdAddress: servesEtcd(config) ? joinHostPort(config.etcdListen.address, config.etcdListen.port) : "",
    zone: config.labels["topology.kubernetes.io/zone"] ?? "",
    isEligible: true,
    nodeKey: publicKeyOf(pki.nodeKey),
  };
}

async function startEtcdApi(
  { config, world, store, certificates, pki, parts, report }: ServerContext,
  records: NodeRecordWatcher,
): Promise<void> {
  if (store.member === undefined || !servesEtcd(config)) return;
  const { nodeName, etcdListen: listen } = config;
  const { member } = store;
  const server = await serveEtcdApi({ world, member, listen, pki, nodeName, nodes: () => records.nodes });
  certificates.follow(["etcdServer", "etcdCa"], () => server.reload(etcdTls(pki)));
  parts.add("etcd API", () => server.close());
  report.onPart("etcd API", `https://${joinHostPort(listen.address, listen.port)}`);
}
