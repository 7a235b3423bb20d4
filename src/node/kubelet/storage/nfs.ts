/**
 * NFS volumes, inline and persistent.
 *
 * @see k8s.io/kubernetes/pkg/volume/nfs
 */
import { mayUseLoopback } from "#api/index.ts";
import { EgressDeniedError, errorMessage } from "#lib/base/index.ts";
import type { NFSVolumeSource } from "#api/types/core.v1.ts";
import type { MountMonitor } from "./mount-monitor.ts";
import { createPodMounts, type PodMountsOptions } from "./pod-mounts.ts";
import type { ReadyVolume, VolumePlugin, VolumeRequest } from "./volume-plugin.ts";

const nfsPort = 2049;

export function createNfsVolumes(of: PodMountsOptions, monitor: MountMonitor): VolumePlugin {
  const { storage, egress } = of.host;
  const mounts = createPodMounts(of, "nfs");

  async function setUp(source: NFSVolumeSource, request: VolumeRequest): Promise<ReadyVolume> {
    const { persistent, signal } = request;
    const readOnly = request.readOnly || source.readOnly === true;
    const options = [...(persistent?.spec?.mountOptions ?? []), ...(readOnly ? ["ro"] : [])];
    const server = await permittedServer(egress, { type: "NFS", server: source.server, port: nfsPort }, request);
    const path = await mounts.make(request);
    await storage.mountNfs({ server, path: source.path, options }, path, signal);
    const volume = `${source.server}:${source.path}`;
    monitor.add({ pod: request.pod, path, volume, timeoutCode: "NfsShareUnavailable" });
    return { path, readOnly, appliesFsGroup: false, usage: () => storage.remoteUsage(path) };
  }

  return {
    setUp(request) {
      const source = request.volume.nfs ?? request.persistent?.spec?.nfs;
      return source && setUp(source, request);
    },
    tearDown: (podUid) => mounts.tearDown(podUid),
  };
}

/**
 * Only inline volumes go through the egress guard. Any pod author can choose the server of an inline volume, whereas
 * only administrators write PersistentVolumes.
 */
export async function permittedServer(
  egress: PodMountsOptions["host"]["egress"],
  { type, server, port }: { readonly type: "NFS" | "SMB"; readonly server: string; readonly port: number },
  { pod, persistent }: VolumeRequest,
): Promise<string> {
  if (egress === undefined || persistent !== undefined || mayUseLoopback(pod, server)) return server;
  const namespace = pod.metadata.namespace;
  try {
    return await egress.resolve({ host: server, port, programPort: type === "NFS" ? nfsPort : 445, namespace });
  } catch (error) {
    const detail = `the ${type} server ${JSON.stringify(server)}: ${errorMessage(error)}`;
    if (!(error instanceof EgressDeniedError)) throw new Error(`cannot resolve ${detail}`, { cause: error });
    throw new Error(`the node cannot use ${detail}; ask an administrator for a PersistentVolume instead`);
  }
}
