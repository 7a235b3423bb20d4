/** A worker's components reach the API through the node's own API port, each with its own client certificate. */
import { readWorkerKeyPair } from "#cluster/certificates/index.ts";
import type { PkiDirectory } from "#lib/pki/index.ts";
import { nodeAccess, type NodeAccess, nodeClient, nodeIdentity } from "../common/node.ts";
import {
  defineHostComponent,
  completedOneShot,
  startedComponent,
  type StartedComponent,
} from "../components/component.ts";
import { formatKubeconfig, writeKubeconfig } from "../config/data-directory/kubeconfig.ts";
import { localApiServerUrl } from "../config/network/addresses.ts";
import type { NodeConfig } from "../config/node-config.ts";
import { type ApiAccess, connectToApi, type NodeCredentials } from "../subprocesses/api-access.host.ts";
import { certificates } from "./certificates.host.ts";

export const clientOfWorker = defineHostComponent({
  name: "node-client",
  runsIn: "agent",
  needs: { certificates },
  provides: nodeClient,
  start: ({ config, certificates }) =>
    startedComponent(connectToApi(accessAs("kubelet", config, certificates.folder), "kubelet")),
});

export const workerAccess = defineHostComponent({
  name: "subprocess-credentials",
  runsIn: "agent",
  needs: { certificates },
  provides: nodeAccess,
  start({ config, certificates }): StartedComponent<NodeAccess> {
    const { folder } = certificates;
    const ca = folder.read("ca.crt");
    const client = readWorkerKeyPair(folder, "kubelet");
    const credentials = {
      kubelet: accessAs("kubelet", config, folder),
      proxy: accessAs("proxy", config, folder),
      dns: accessAs("dns", config, folder),
    };
    const kubeletTls = {
      ...readWorkerKeyPair(folder, "kubelet-server"),
      client,
      apiServerCa: folder.read("kubelet-client-ca.crt"),
      clientCa: ca,
    };
    return startedComponent({
      credentials,
      proxyClient: () => connectToApi(credentials.proxy, "agent"),
      proxyTransport: async () => (await import("./http2-transport.ts")).createHttp2Transport(credentials.proxy),
      kubeletTls: () => kubeletTls,
      // A worker restarts when its certificates change.
      followKubeletTls: () => () => undefined,
      failedRenewals: () => certificates.failedRenewals,
      clientTls: () => ({ ca, cert: client.certificate, key: client.key }),
    });
  },
});

/** Writes `node.json` and `kubelet.kubeconfig`. */
export const nodeFiles = defineHostComponent({
  name: "node-files",
  runsIn: "agent",
  needs: { identity: nodeIdentity, certificates },
  start({ config, paths, identity, certificates: { folder } }) {
    identity.save();
    const kubeconfig = formatKubeconfig({
      server: localApiServerUrl(config),
      ca: folder.read("ca.crt"),
      client: readWorkerKeyPair(folder, "kubelet"),
      user: `system:node:${config.nodeName}`,
      context: "kubun",
    });
    writeKubeconfig(paths.kubeletKubeconfig, kubeconfig);
    return completedOneShot;
  },
});

function accessAs(
  name: keyof NodeCredentials,
  config: NodeConfig,
  folder: PkiDirectory,
): Extract<ApiAccess, { type: "https" }> {
  const { certificate: cert, key } = readWorkerKeyPair(folder, name);
  return {
    type: "https",
    server: localApiServerUrl(config),
    serverName: "kubernetes",
    ca: folder.read("ca.crt"),
    cert,
    key,
  };
}
