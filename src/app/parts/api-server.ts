/** The API server of a server, and its listeners. */
import { resources } from "#api/index.ts";
import {
  type ApiServer,
  createApiServer,
  createWorkerThread,
  createKubeletConnector,
  listen,
} from "#apiserver/index.ts";
import { alwaysOnControllers, controllerPermissions } from "#control/controllers/index.ts";
import { cidrsOf, followClockSteps, joinHostPort, repeat } from "#lib/base/index.ts";
import { LoopLag } from "#lib/metrics/index.ts";
import { JoinService, readNodes } from "#store/cluster/index.ts";
import { serviceAccountIssuer } from "../config/access-config.ts";
import { readCertificateList } from "../certificates/certificate-list.ts";
import { apiServerTls, frontProxyTls, kubeletClientTls, serviceAccountKeys } from "../certificates/live-options.ts";
import { renewCertificates } from "../certificates/renewal.ts";
import { clusterFamilies, listenAddresses } from "../config/addresses.ts";
import { formatKubeconfig, type OtherServer, writeKubeconfig } from "../config/kubeconfig.ts";
import { renewalPeriodMs } from "../config/server-certificates.ts";
import { administrator, localClient, nodeState } from "../identities.ts";
import { createClusterApi } from "../membership/cluster-api.ts";
import { serverFiles, workerFiles } from "../membership/join-files.ts";
import { servingNames } from "../membership/kubelet-names.ts";
import { isAccepted } from "../membership/revocation.ts";
import { sha256Hex } from "../membership/token-handlers.ts";
import type { ServerContext } from "../server-context.ts";
import { kubernetesVersion, versionInfo } from "../version.ts";
import { followAccess, loadAccess } from "./access.ts";
import { admissionSettings } from "./admission.ts";
import { startAudit } from "./audit.ts";
import { leaderComponents } from "./components.ts";
import { nodeMetrics } from "./metrics.ts";
import { NodeRecordWatcher } from "./node-record-watcher.ts";
import { builtSites } from "./sites.ts";

export async function startApiServer(context: Omit<ServerContext, "apiServer" | "backups">): Promise<ApiServer> {
  const { config, paths, world, node, store, past, encryption, certificates, pki, addresses, parts } = context;
  const loopLag = new LoopLag(world.clock);
  loopLag.start();
  parts.add("loop lag", () => Promise.resolve(loopLag.stop()));
  const holder: { apiServer?: ApiServer } = {};
  const signFiles = async (record: Parameters<typeof workerFiles>[0]) => {
    const nodes = await readNodes(store.storage);
    const names = servingNames(record, { nodes, serviceCidrs: cidrsOf(config.serviceCidr) });
    return workerFiles(record, pki, { nowMs: world.clock.now(), names });
  };
  const filesOfServers = () => serverFiles(pki, paths);
  const join = new JoinService({
    world,
    storage: store.storage,
    clusterId: node.cluster.clusterId,
    settings: node.cluster.settings,
    version: kubernetesVersion,
    hasMembers: store.member !== undefined,
    votersMax: config.votersMax,
    sha256Hex,
    nodeState: (name) => nodeState(holder.apiServer!, name),
    files: async (record) => (record.role === "server" ? filesOfServers() : signFiles(record)),
  });
  const clusterApi = createClusterApi({
    world,
    storage: store.storage,
    member: store.member,
    join,
    families: clusterFamilies(config),
    pki,
    serverFiles: filesOfServers,
    workerFiles: signFiles,
    upgradeFolder: config.disabled.has("upgrade") ? undefined : paths.upgrade,
    client: () => localClient(holder.apiServer!, { user: administrator, part: "agent" }),
  });
  const audit = await startAudit(context);
  const access = await loadAccess(config);
  const apiServer = await createApiServer({
    world,
    access,
    ...(audit ? { audit } : {}),
    storage: encryption.storage,
    ...(past ? { past: encryption.past(past) } : {}),
    resources,
    serviceAccounts: serviceAccountKeys(certificates, serviceAccountIssuer(config)),
    serviceCidr: config.serviceCidr,
    nodePortRange: config.nodePorts,
    externalIpRanges: config.externalIpRanges,
    advertise: { addresses: [addresses.advertise], port: config.apiPort },
    isOneOfSeveral: true,
    extension: clusterApi,
    ...(config.disabled.has("web") ? {} : { sites: builtSites() }),
    version: versionInfo,
    kubelet: createKubeletConnector(kubeletClientTls(pki)),
    isAccepted: (user) => isAccepted(store.storage, user),
    frontProxy: frontProxyTls(certificates),
    controllerRules: controllerPermissions(config.isApiOnly ? alwaysOnControllers : undefined),
    isPlain: config.isApiOnly,
    admission: admissionSettings(config),
    workerThread: createWorkerThread({ fieldTracking: "all" }),
    checks: encryption.checks,
    components: leaderComponents(config, store.storage),
    async moreMetrics() {
      const { nodes } = await readCertificateList(store.storage, { nowMs: world.clock.now(), serializable: true });
      const own = await nodeMetrics(store.member, loopLag.histogram(), context.supervisor.restarts, nodes);
      return own + encryption.metrics();
    },
  });
  const stopFollowing = followAccess(config, world, { apiServer, settings: access });
  parts.add("files of users and rights", async () => stopFollowing());
  return (holder.apiServer = apiServer);
}

/** Listens for clients. When nodes join or leave, certificate and kubeconfig are updated with their names. */
export async function listenForClients(context: ServerContext): Promise<NodeRecordWatcher> {
  const { config, world, store, certificates, pki, apiServer, addresses, parts, report, supervisor } = context;
  const listeners = await Promise.all(
    listenAddresses(config, addresses).map((address) =>
      supervisor.tolerate("a request", () =>
        listen(apiServer, { hostname: address, port: config.apiPort, tls: apiServerTls(pki), log: world.log }),
      ),
    ),
  );
  certificates.follow(["apiServer", "ca"], () => {
    for (const each of listeners) each.reload(apiServerTls(pki));
  });
  for (const listener of listeners) parts.add(`listener ${listener.hostname}`, () => listener.close());
  report.onPart("API server", addresses.server);
  writeAdminKubeconfig(context, []);
  report.onPart("kubeconfig", config.kubeconfigPath);

  const records = new NodeRecordWatcher({
    world,
    storage: store.storage,
    onNodes: async (nodes) => {
      await renewCertificates(context, addresses, nodes);
      const others = nodes.filter(({ role, name }) => role === "server" && name !== config.nodeName);
      context.setServers(others.map(({ name, address, apiPort }) => ({ name, address, port: apiPort })));
      writeAdminKubeconfig(
        context,
        others.map(({ name, address, apiPort }) => ({ name, server: `https://${joinHostPort(address, apiPort)}` })),
      );
    },
  });
  parts.add("records of nodes", () => records.stop());
  records.start();
  const cancel = repeat(world.clock, renewalPeriodMs, () => records.refresh());
  const cancelSteps = followClockSteps(world.clock, () => records.refresh());
  parts.add("renewal of certificates", async () => {
    cancel();
    cancelSteps();
  });
  return records;
}

function writeAdminKubeconfig({ config, paths, addresses, pki }: ServerContext, others: readonly OtherServer[]): void {
  const text = formatKubeconfig({
    server: addresses.server,
    ca: pki.ca.trusted,
    client: pki.admin,
    user: "kubernetes-admin",
    context: "kubun",
    others,
  });
  for (const path of new Set([paths.kubeconfig, config.kubeconfigPath])) writeKubeconfig(path, text);
}
