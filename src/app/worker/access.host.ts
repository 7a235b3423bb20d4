/** A worker's components reach the API through the node's own API port, each with its own client certificate. */
import { readWorkerPair } from "#cluster/certificates/index.ts";
import type { PkiDirectory } from "#lib/pki/index.ts";
import { nodeAccess, type NodeAccess, nodeClient, nodeIdentity } from "../common/node.ts";
import { defineHostComponent, finished, started, type Started } from "../components/component.ts";
import { formatKubeconfig, writeKubeconfig } from "../config/data-directory/kubeconfig.ts";
import { localServer } from "../config/network/addresses.ts";
import type { NodeConfig } from "../config/node-config.ts";
import { type ApiAccess, connectToApi, type NodeCredentials } from "../subprocesses/api-access.host.ts";
import { certificates } from "./certificates.host.ts";

export const clientOfWorker = defineHostComponent({
  name: "node-client",
  runsIn: "agent",
  needs: { certificates },
  provides: nodeClient,
  start: ({ config, certificates }) =>
    started(connectToApi(accessAs("kubelet", config, certificates.folder), "kubelet")),
});

export const workerAccess = defineHostComponent({
  name: "subprocess-credentials",
  runsIn: "agent",
  needs: { certificates },
  provides: nodeAccess,
  start({ config, certificates }): Started<NodeAccess> {
    const { folder } = certificates;
    const ca = folder.read("ca.crt");
    const client = readWorkerPair(folder, "kubelet");
    const credentials = {
      kubelet: accessAs("kubelet", config, folder),
      proxy: accessAs("proxy", config, folder),
      dns: accessAs("dns", config, folder),
    };
    const kubeletTls = {
      ...readWorkerPair(folder, "kubelet-server"),
      client,
      apiServerCa: folder.read("kubelet-client-ca.crt"),
      clientCa: ca,
    };
    return started({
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
      server: localServer(config),
      ca: folder.read("ca.crt"),
      client: readWorkerPair(folder, "kubelet"),
      user: `system:node:${config.nodeName}`,
      context: "kubun",
    });
    writeKubeconfig(paths.kubeletKubeconfig, kubeconfig);
    return finished;
  },
});

function accessAs(
  name: keyof NodeCredentials,
  config: NodeConfig,
  folder: PkiDirectory,
): Extract<ApiAccess, { type: "https" }> {
  const { certificate: cert, key } = readWorkerPair(folder, name);
  return { type: "https", server: localServer(config), serverName: "kubernetes", ca: folder.read("ca.crt"), cert, key };
}
