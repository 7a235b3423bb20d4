/** Dependencies shared by all parts of the kubelet. */
import type { Client } from "#api/client/index.ts";
import type { World } from "#lib/base/index.ts";
import type { Runtime } from "#node/runtime/index.ts";
import type { KubeletEvents } from "./events.ts";
import type { KubeletHost } from "./host.ts";
import type { PodWorkerMetrics } from "./stats/pod-worker-metrics.ts";

export interface KubeletDependencies {
  readonly world: World;
  readonly client: Client;
  readonly runtime: Runtime;
  readonly host: KubeletHost;
  readonly events: KubeletEvents;
  readonly metrics: PodWorkerMetrics;
  readonly nodeName: string;
  /** The kubelet's state directory, which holds pod directories and volumes. */
  readonly directory: string;
  readonly podDirectory: (podUid: string) => string;
  /** Where device and CSI drivers register and mount. */
  readonly driverDirectory: string;
}

export const podsDirectoryOf = (directory: string): string => `${directory}/pods`;

/** Returns the directory for short-lived mounts. The kubelet unmounts everything in it when it starts. */
export const temporaryMountsDirectoryOf = (directory: string): string => `${directory}/temporary-mounts`;

/** Returns a function that maps a pod UID to its directory. */
export const podDirectoriesOf = (directory: string) => (uid: string) => `${podsDirectoryOf(directory)}/${uid}`;
