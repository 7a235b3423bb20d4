/** Runs the kubelet subprocess. Its components are listed in `subprocesses/kubelet/methods.ts`. */
import { KubeletCredentialRenewer } from "#cluster/credential-rotation/index.ts";
import { equalJson, errorMessage } from "#lib/base/index.ts";
import type { ImageCommands } from "#node/images/index.ts";
import { Registry } from "#lib/metrics/index.ts";
import { describeCertificate } from "#lib/pki/index.ts";
import { defineHostComponent, type ComponentHandle, startedComponent } from "../components/component.ts";
import { hasKubelet } from "../config/features.ts";
import type { NodeConfig } from "../config/node-config.ts";
import { nodeAccess, type NodeAccess, nodeIdentity, podNetwork } from "./node.ts";
import { startSubprocess, subprocesses, type Subprocesses, subprocessHealth } from "./subprocesses.host.ts";

export const kubeletProcess = defineHostComponent({
  name: "kubelet",
  runsIn: "agent",
  isEnabled: hasKubelet,
  needs: { subprocesses, identity: nodeIdentity, network: podNetwork, access: nodeAccess },
  onError: "restart",
  async start({ world, config, print, subprocesses, identity, network, access }, lifecycle) {
    const subprocess = subprocesses.open("kubelet");
    subprocesses.metricsSources.set("certificates", () => formatCertificateMetrics(access, world.clock.now()));
    const tls = access.kubeletTls();
    await using stack = new AsyncDisposableStack();
    const running = await startSubprocess(subprocess, lifecycle, async () => {
      const { kubelet, proxy } = access.credentials;
      lifecycle.waitsFor("the container runtime to start", 'Run "agent check --machine".');
      await subprocess.call("prepare", network.podCidr);
      lifecycle.waitsFor(
        "the kubelet to register its Node with the API server",
        "Check that this machine can reach a server with a quorum. The agent log shows the last error.",
      );
      await subprocess.call("start", {
        role: identity.cluster.role,
        isOnlyServer: identity.cluster.servers.every(({ name }) => name === config.nodeName),
        addresses: network.addresses,
        api: { kubelet, proxy },
        tls,
      });
      for (const line of await subprocess.call("lines")) print(...line);
    });
    stack.use(running);

    const sendCertificates = (): void => {
      subprocess.call("useCertificates", access.kubeletTls()).catch((cause: unknown) => {
        // Otherwise the kubelet would keep using its old certificates until they expire. A new process starts with the
        // new ones.
        lifecycle.fail(new Error(`failed to load the renewed certificates: ${errorMessage(cause)}`, { cause }));
      });
    };
    stack.defer(access.followKubeletTls(sendCertificates));
    if (!equalJson(tls, access.kubeletTls())) sendCertificates();
    return startedComponent(subprocess, stack.move());
  },
  health: subprocessHealth,
});

function startedKubelet(subprocesses: Subprocesses) {
  const subprocess = subprocesses.find("kubelet");
  if (subprocess === undefined) throw new Error("the kubelet has not started yet; try again");
  return subprocess;
}

export const checkPoolOf = async (config: NodeConfig, subprocesses: Subprocesses, timeMsMax: number) =>
  hasKubelet(config) ? startedKubelet(subprocesses).call("checkPool", timeMsMax) : undefined;

export const createKubeletCredentialRenewer = (
  config: NodeConfig,
  subprocesses: Subprocesses,
): KubeletCredentialRenewer =>
  new KubeletCredentialRenewer({
    async closeQuarantinedStreams() {
      if (hasKubelet(config)) await startedKubelet(subprocesses).call("closeQuarantinedStreams");
    },
    refreshTokens: async (keyId) =>
      hasKubelet(config) ? startedKubelet(subprocesses).call("refreshTokens", keyId) : [],
    replaceNetworkKeys: async (id) =>
      !hasKubelet(config) || startedKubelet(subprocesses).call("replaceNetworkKeys", id),
  });

/**
 * Returns image commands that run in the kubelet subprocess and wait while it restarts. Returns undefined unless the
 * runtime is the embedded one.
 */
export function remoteImageCommands(
  config: NodeConfig,
  kubelet: ComponentHandle<unknown>,
  subprocesses: Subprocesses,
): ImageCommands | undefined {
  if (!hasKubelet(config) || config.runtime !== "embedded") return undefined;
  const remote =
    (method: keyof ImageCommands) =>
    async (...parameters: readonly unknown[]): Promise<never> => {
      await kubelet.afterRestart();
      // Images are available before the kubelet has reached the API server, which may never happen.
      return startedKubelet(subprocesses).call("callImages", method, parameters) as Promise<never>;
    };
  return {
    list: remote("list"),
    load: remote("load"),
    save: remote("save"),
    saveUsable: remote("saveUsable"),
    loadUsable: remote("loadUsable"),
    import: remote("import"),
    pull: remote("pull"),
    verify: remote("verify"),
    stage: remote("stage"),
    finishPush: remote("finishPush"),
    removeEnded: remote("removeEnded"),
    pushed: remote("pushed"),
    blobPath: remote("blobPath"),
    buildSelf: remote("buildSelf"),
    remove: remote("remove"),
  };
}

/** A node renews both certificates together, so a failed renewal counts for both. */
function formatCertificateMetrics(access: NodeAccess, nowMs: number): string {
  const registry = new Registry();
  const tls = access.kubeletTls();
  for (const [use, { certificate }] of Object.entries({ server: tls, client: tls.client })) {
    registry
      .gauge(`kubelet_certificate_manager_${use}_ttl_seconds`, `Remaining lifetime of the ${use} certificate`)
      .set(Math.floor((describeCertificate(certificate, "").notAfterMs - nowMs) / 1000));
  }
  for (const prefix of ["kubelet_server", "kubelet_certificate_manager_client"]) {
    registry
      .counter(`${prefix}_expiration_renew_errors`, "Number of failed certificate renewals")
      .set(access.failedRenewals());
  }
  return registry.format();
}
