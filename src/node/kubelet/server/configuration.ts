/** `/configz`: this kubelet's settings, in the form of upstream's KubeletConfiguration. */
import type { Reservations } from "../eviction/reserved.ts";

export interface ConfigzSettings extends Reservations {
  readonly port: number;
  readonly clusterDns: readonly string[];
  readonly clusterDomain: string;
  readonly maxPods?: number;
  readonly seccompDefault?: boolean;
  readonly podPidsLimit?: number | undefined;
  readonly leaseDurationSeconds?: number;
  readonly manifestDirectory?: string | undefined;
}

export function kubeletConfigurationOf(options: ConfigzSettings): object {
  const { port, clusterDns, clusterDomain, maxPods, leaseDurationSeconds } = options;
  const { podPidsLimit, seccompDefault = true } = options;
  return {
    port,
    authentication: {
      anonymous: { enabled: false },
      webhook: { enabled: true, cacheTTL: "2m0s" },
    },
    authorization: { mode: "Webhook", webhook: { cacheAuthorizedTTL: "5m0s", cacheUnauthorizedTTL: "30s" } },
    clusterDNS: clusterDns,
    clusterDomain,
    maxPods,
    podPidsLimit,
    seccompDefault,
    systemReserved: options.systemReserved,
    kubeReserved: options.kubeReserved,
    staticPodPath: options.manifestDirectory,
    nodeLeaseDurationSeconds: leaseDurationSeconds,
    cgroupDriver: "cgroupfs",
    enableServer: true,
    enableDebuggingHandlers: true,
  };
}
