/** The kubelet subprocess, which also runs the container runtime, the pod network and NetworkPolicy enforcement. */
import { type ComponentList, whileRunning } from "../../components/component.ts";
import type { ComponentRunner } from "../../components/runner.ts";
import { offlineCacheComponentFor } from "../offline-cache.ts";
import type { KubeletMethods } from "../protocol.ts";
import { cloudMetadataGrants } from "./cloud-metadata.ts";
import { cniConfiguration } from "./cni.ts";
import { hostRepair } from "./host-repair.ts";
import { sharedImages } from "./images.ts";
import { kubelet, nodeAgents } from "./kubelet.ts";
import { localView } from "./local-view.ts";
import { allNamespaces, allNodes, networkPolicies, peerRoutes } from "./network.ts";
import { publishedPorts } from "./published-ports.ts";
import { containerRuntime } from "./runtime.ts";
import { kubeletSetup, ownPodCidr } from "./setup.ts";
import { kubeletComposition, type KubeletComposition } from "./environment.ts";

/** This list runs first, and needs no API server. */
export const runtimeComponents: ComponentList = [containerRuntime];

export const kubeletComponents: ComponentList = [
  offlineCacheComponentFor("kubelet"),
  allNodes,
  allNamespaces,
  cloudMetadataGrants,
  peerRoutes,
  networkPolicies,
  publishedPorts,
  sharedImages,
  kubelet,
  localView,
  nodeAgents,
  hostRepair,
  cniConfiguration,
];

export function kubeletMethods(runner: ComponentRunner, composition: KubeletComposition): KubeletMethods {
  runner.provide(kubeletComposition, composition);
  let prepared: Promise<void> | undefined;
  return {
    async prepare(podCidr) {
      runner.provide(ownPodCidr, podCidr);
      await (prepared ??= runner.start(runtimeComponents));
      return runner.get(containerRuntime).network?.gateways;
    },
    async start(setup) {
      runner.provide(kubeletSetup, setup);
      await runner.start([...kubeletComponents, ...composition.components]);
    },
    useCertificates(tls) {
      runner.get(kubelet).useCertificates(tls);
      runner.get(sharedImages)?.useCertificates(tls);
    },
    closeQuarantinedStreams: () => runner.get(kubelet).closeQuarantinedStreams(),
    refreshTokens: (keyId) => runner.get(kubelet).refreshTokens(keyId),
    replaceNetworkKeys(rotationId) {
      // The routes start before the kubelet, unless they are disabled.
      if (runner.get(whileRunning(kubelet)).current() === undefined) return false;
      return runner.get(whileRunning(peerRoutes)).current()?.replaceKeys(rotationId) ?? true;
    },
    checkPool: (timeMsMax) => runner.get(kubelet).checkPool(timeMsMax),
    stopPods: () => runner.get(kubelet).stopPods(),
    async callImages(method, parameters) {
      const commands = runner.get(whileRunning(sharedImages)).current()?.commands;
      if (commands === undefined) throw new Error("the kubelet has not started yet; try again");
      return (commands[method] as (...of: readonly unknown[]) => Promise<unknown>)(...parameters);
    },
  };
}
