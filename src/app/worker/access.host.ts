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
    startedComponent(connectToApi(accessAs("kubelet", config, certificates.directory), "kubelet")),
});

export const workerAccess = defineHostComponent({
  name: "subprocess-credentials",
  runsIn: "agent",
  needs: { certificates },
  provides: nodeAccess,
  start({ config, certificates }): StartedComponent<NodeAccess> {
    const { directory } = certificates;
    const ca = directory.read("ca.crt");
    const client = readWorkerKeyPair(directory, "kubelet");
    const credentials = {
      kubelet: accessAs("kubelet", config, directory),
      proxy: accessAs("proxy", config, directory),
      dns: accessAs("dns", config, directory),
    };
    const kubeletTls = {
      ...readWorkerKeyPair(directory, "kubelet-server"),
      client,
      apiServerCa: directory.read("kubelet-client-ca.crt"),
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
  start({ config, paths, identity, certificates: { directory } }) {
    identity.save();
    const kubeconfig = formatKubeconfig({
      server: localApiServerUrl(config),
      ca: directory.read("ca.crt"),
      client: readWorkerKeyPair(directory, "kubelet"),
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
  directory: PkiDirectory,
): Extract<ApiAccess, { type: "https" }> {
  const { certificate: cert, key } = readWorkerKeyPair(directory, name);
  return {
    type: "https",
    server: localApiServerUrl(config),
    serverName: "kubernetes",
    ca: directory.read("ca.crt"),
    cert,
    key,
  };
}
