/** The API server component. Until `apiListeners` has started, only in-process clients can reach it. */
import { readFileSync } from "node:fs";
import type { Client } from "#api/client/index.ts";
import { resources } from "#api/index.ts";
import {
  type ApiServer,
  type ApiServerOptions,
  createApiServer,
  createKubeletConnector,
  createWorkerThread,
} from "#apiserver/index.ts";
import { createClusterApi, isAccepted } from "#cluster/api/index.ts";
import { readCertificateList } from "#cluster/certificates/index.ts";
import { BinaryStore } from "#cluster/upgrade/io.ts";
import { splitHostPort } from "#lib/base/index.ts";
import { LoopLag } from "#lib/metrics/index.ts";
import { tryConnect } from "../../checks/try-connect.ts";
import { nodeConnections } from "../../common/node-connections.ts";
import { nodeClient, nodeIdentity } from "../../common/node.ts";
import {
  defineComponent,
  defineHostComponent,
  type Environment,
  started,
  type Started,
  type ValuesOf,
} from "../../components/component.ts";
import { onHost } from "../../components/on-host.ts";
import { ownRunner } from "../../components/runner.ts";
import { apiEndpointsOf } from "../../config/data-directory/kubeconfig.ts";
import { readNodeFile } from "../../config/data-directory/node-file.ts";
import { isDnsSubjectToPolicies } from "../../config/features.ts";
import { serviceAccountIssuer } from "../../config/user-files/access-config.ts";
import { kubernetesVersion, versionInfo } from "../../config/version.ts";
import { certificates, firstAddresses } from "../certificates/certificates.ts";
import { frontProxyTls, kubeletClientTls, serviceAccountKeys } from "../certificates/tls-options.ts";
import { componentMetrics } from "../metrics/component-metrics.ts";
import { nodeMetrics } from "../metrics/metrics.ts";
import { scheduleMetrics } from "../snapshots/snapshot-schedule.ts";
import { snapshotWatch } from "../snapshots/snapshot-watch.ts";
import { encryption } from "../store/encryption.ts";
import { history } from "../store/history.ts";
import { store, storeBytesMax } from "../store/store.ts";
import { credentialRegistry } from "../users/credential-registry.ts";
import { accessSettings, followAccess } from "./access.ts";
import { admissionSettings } from "./admission.ts";
import { auditLog } from "./audit.ts";
import { componentStatuses } from "./component-statuses.ts";
import { administrator, type LocalCaller, localClient, nodeState, nodeUser } from "./identities.ts";
import { builtWebAssets } from "./web-assets.ts";
import { hostExtensions, serverComposition } from "../composition.ts";

export const loopLag = defineHostComponent({
  name: "event-loop-lag",
  runsIn: "agent",
  start({ world }) {
    const lag = new LoopLag(world.clock);
    lag.start();
    return started(lag, () => lag.stop());
  },
});

export interface LocalApiServer extends ApiServer {
  /** Returns an in-process client. Its requests go through authorization and admission like any others. */
  clientFor(caller: LocalCaller): Client;
}

const needs = {
  identity: nodeIdentity,
  runner: ownRunner,
  certificates,
  addresses: firstAddresses,
  store,
  history,
  snapshots: snapshotWatch,
  encryption,
  audit: auditLog,
  access: accessSettings,
  loopLag,
  componentMetrics,
  composition: serverComposition,
  extensions: hostExtensions,
  nodes: nodeConnections,
  users: credentialRegistry,
};

type HostOptions = Partial<ApiServerOptions> & Pick<ApiServerOptions, "serviceAccounts" | "version" | "kubelet">;

/**
 * Returns the options that involve keys, files, threads or connections. `server` may be called only after the server
 * exists.
 */
export const apiServerHostOptions = onHost(
  (context: Environment & ValuesOf<typeof needs>, server: () => ApiServer): HostOptions => {
    const { world, config, paths, identity, runner, certificates, store, snapshots, encryption, nodes } = context;
    const { pki } = certificates;
    const { storage, member } = store;
    const binaries = new BinaryStore(paths.upgrade);
    // An interrupted `agent upgrade` leaves its uploads behind.
    binaries.removeUploads();
    return {
      serviceAccounts: serviceAccountKeys(certificates, serviceAccountIssuer(config)),
      limits: { storeBytesMax: storeBytesMax(config) },
      extension: (api) =>
        createClusterApi({
          world,
          storage,
          member,
          pki,
          client: localClient(api, { user: administrator, userAgent: "agent" }),
          clusterId: identity.cluster.clusterId,
          settings: identity.cluster.settings,
          version: kubernetesVersion,
          votersMax: config.votersMax,
          nodeName: config.nodeName,
          nodes,
          users: context.users,
          readEndpoints: () => apiEndpointsOf(readNodeFile(paths.node)!),
          answersAt,
          findLeaveBlockers: context.extensions.findLeaveBlockers,
          nodeState: (name) => nodeState(api, name),
          readEncryptionKeys: () => readFileSync(paths.encryptionKeys, "utf8"),
          readSnapshotSchedule: () => snapshots.status(),
          binaries: config.disabled.has("upgrade") ? undefined : binaries,
        }),
      clusterId: identity.cluster.clusterId,
      apiAddress: () => identity.cluster.apiAddress?.address,
      mountedApis: context.extensions.mountedApis,
      webAssets: config.disabled.has("web") ? undefined : builtWebAssets(),
      version: versionInfo,
      kubelet: createKubeletConnector(kubeletClientTls(pki)),
      dialer: nodes.dialer,
      isAccepted: (user) => isAccepted(storage, user),
      userCertificates: context.users,
      frontProxy: frontProxyTls(certificates),
      workerThread: createWorkerThread({ fieldTracking: "all" }),
      async moreMetrics(): Promise<string> {
        const { nodes } = await readCertificateList(storage, { nowMs: world.clock.now(), serializable: true });
        const own = await nodeMetrics(store, context.loopLag.histogram(), runner.restarts, nodes);
        const schedule = scheduleMetrics(await snapshots.status());
        const client = localClient(server(), { user: administrator, userAgent: "agent" });
        const listed = await Promise.all([context.componentMetrics.format(), context.extensions.formatMetrics(client)]);
        return own + encryption.metrics() + schedule + listed.flat().join("");
      },
    };
  },
);

export const apiServer = defineComponent({
  name: "api-server",
  runsIn: "agent",
  needs: { ...needs, apiServerHostOptions, localClient },
  async start(context): Promise<Started<LocalApiServer>> {
    const { world, config, addresses, store, history, encryption, audit, access } = context;
    const { additions, controllers } = context.composition;
    const server: ApiServer = await createApiServer({
      ...context.apiServerHostOptions(context, () => server),
      world,
      access,
      audit,
      storage: encryption.storage,
      history: history && encryption.history(history),
      resources,
      additions,
      serviceCidr: config.serviceCidr,
      nodePortRange: config.nodePorts,
      externalIpRanges: config.externalIpRanges,
      clusterDns: {
        domain: config.clusterDomain,
        address: config.dnsAddress,
        isSubjectToPolicies: isDnsSubjectToPolicies(config),
      },
      advertise: { addresses: [addresses.advertise], port: config.apiPort },
      isOneOfSeveral: true,
      controllerRules: controllers.permissions(config.isApiOnly ? controllers.alwaysOn : undefined),
      isPlain: config.isApiOnly,
      admission: admissionSettings(config),
      defaultTolerationSeconds: {
        notReady: config.notReadyTolerationSeconds,
        unreachable: config.unreachableTolerationSeconds,
      },
      checks: encryption.checks,
      components: componentStatuses(config, store.storage),
    });
    await using stack = new AsyncDisposableStack();
    stack.defer(() => server.close());
    await server.ready;
    const clientFor = (caller: LocalCaller) => context.localClient(server, caller);
    return started(Object.assign(server, { clientFor }), stack.move());
  },
  health: (server) => server.storeProblem(),
});

async function answersAt(address: string): Promise<boolean> {
  const { host, port } = splitHostPort(address);
  return (await tryConnect({ address: host, port: Number(port) })) !== "none";
}

/** Reloads the authentication and authorization files when they change. */
export const accessFiles = defineHostComponent({
  name: "access-files",
  runsIn: "agent",
  needs: { apiServer, settings: accessSettings },
  start({ world, config, apiServer, settings }) {
    const follower = followAccess(config, world, { apiServer, settings });
    return started(() => [...follower.problems(), ...apiServer.accessProblems()], follower.stop);
  },
  health: (problems) => problems(),
});

export const clientOfServer = defineComponent({
  name: "node-client",
  runsIn: "agent",
  needs: { apiServer },
  provides: nodeClient,
  start: ({ config, apiServer }) =>
    started(apiServer.clientFor({ user: nodeUser(config.nodeName), userAgent: "kubelet" })),
});
