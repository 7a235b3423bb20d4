/** The API server's access to the host. */
import { existsSync, readFileSync } from "node:fs";
import { type ApiServer, type ApiServerOptions, createKubeletConnector, createWorkerThread } from "#apiserver/index.ts";
import { createClusterApi, isNodeCertificateAccepted } from "#cluster/api/index.ts";
import { readCertificateList } from "#cluster/certificates/index.ts";
import { BinaryStore } from "#cluster/upgrade/io.ts";
import { splitHostPort } from "#lib/base/index.ts";
import { join } from "node:path";
import { embeddedAssetPath } from "#lib/base/io.ts";
import { openWebAssets, type ServeWebAssets } from "#lib/web-assets/io.ts";
import { joinVersion } from "#store/cluster/index.ts";
import { tryConnect } from "../../checks/try-connect.ts";
import type { ComponentEnvironment, DependencyValues } from "../../components/component.ts";
import { defineHostFunction } from "../../components/on-host.ts";
import { readKeyFileText } from "../../config/data-directory/key-file.ts";
import { apiEndpointsOf } from "../../config/data-directory/kubeconfig.ts";
import { readNodeFile } from "../../config/data-directory/node-file.ts";
import { serviceAccountIssuer } from "../../config/user-files/access-config.ts";
import { versionInfo } from "../../config/version.ts";
import { frontProxyTls, kubeletClientTls, serviceAccountKeys } from "../certificates/tls-options.ts";
import { nodeMetrics } from "../metrics/metrics.host.ts";
import { scheduleMetrics } from "../snapshots/snapshot-schedule.ts";
import { storeBytesMax } from "../store/store.ts";
import { systemAdminUser, fetchNodeReadiness } from "./identities.ts";
import { localClient } from "./local-client.host.ts";
import { apiServerNeeds } from "./api-server-needs.ts";
import { refusingUnconvertedWorkers } from "../../conversion/workers.ts";

type HostOptions = Partial<ApiServerOptions> & Pick<ApiServerOptions, "serviceAccounts" | "version" | "kubelet">;

/**
 * Returns the options that involve keys, files, threads or connections. `server` may be called only after the server
 * exists.
 */
export const apiServerHostOptions = defineHostFunction(
  (context: ComponentEnvironment & DependencyValues<typeof apiServerNeeds>, server: () => ApiServer): HostOptions => {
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
          client: localClient(api, { user: systemAdminUser, userAgent: "agent" }),
          clusterId: identity.cluster.clusterId,
          settings: identity.cluster.settings,
          version: joinVersion,
          maxVoters: config.maxVoters,
          nodeName: config.nodeName,
          nodes,
          users: context.users,
          readEndpoints: () => apiEndpointsOf(readNodeFile(paths.node)!),
          answersAt,
          findLeaveBlockers: context.extensions.findLeaveBlockers,
          nodeState: (name) => fetchNodeReadiness(api, name),
          readEncryptionKeys: () => readKeyFileText(paths.encryptionKeys),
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
      isAccepted: refusingUnconvertedWorkers(storage, (user) => isNodeCertificateAccepted(storage, user)),
      userCertificates: context.users,
      frontProxy: frontProxyTls(certificates),
      workerThread: createWorkerThread({ fieldTracking: "all" }),
      async moreMetrics(): Promise<string> {
        const { nodes } = await readCertificateList(storage, { nowMs: world.clock.now(), serializable: true });
        const own = await nodeMetrics(store, context.loopLag.histogram(), runner.restarts, nodes);
        const schedule = scheduleMetrics(await snapshots.status());
        const client = localClient(server(), { user: systemAdminUser, userAgent: "agent" });
        const listed = await Promise.all([context.componentMetrics.format(), context.extensions.formatMetrics(client)]);
        return own + encryption.metrics() + schedule + listed.flat().join("");
      },
    };
  },
);

async function answersAt(address: string): Promise<boolean> {
  const { host, port } = splitHostPort(address);
  return (await tryConnect({ address: host, port: Number(port) })) !== "none";
}

/** Opens the web assets that scripts/web-assets.ts has built. */
function builtWebAssets(): ReadonlyMap<string, ServeWebAssets> {
  const directory = embeddedAssetPath("sites");
  const list = join(directory, "names.json");
  if (!existsSync(list)) return new Map([["ui", explainMissingBuild]]);
  const names = JSON.parse(readFileSync(list, "utf8")) as readonly string[];
  return new Map(names.map((name) => [name, openWebAssets(join(directory, name))]));
}

/** Only a node that runs from source can lack the assets. */
const explainMissingBuild: ServeWebAssets = async () =>
  new Response('The dashboard is not built. Open the link that "npm run dev" prints, or run "npm run build".\n', {
    status: 404,
  });
