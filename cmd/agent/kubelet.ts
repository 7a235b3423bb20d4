/** What features add to the kubelet subprocess. */
import type { KubeletComposition } from "#app/subprocesses/kubelet/environment.ts";
import { backupInKubelet } from "#features/backup/app/kubelet.ts";
import { checksInKubelet } from "#features/health/app/kubelet.ts";
import { podNetworkProbe } from "#features/health/app/pod-network/probe.ts";
import { ingressInKubelet } from "#features/ingress/app/kubelet.ts";

export const kubelet: KubeletComposition = {
  components: [podNetworkProbe],
  extensions: [backupInKubelet, checksInKubelet, ingressInKubelet],
};
