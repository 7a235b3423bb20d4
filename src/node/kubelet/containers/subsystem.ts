/** The kubelet part that starts individual containers, and manages their images and logs. */
import { createInformer, type Informer, isOffline, resourceReferences } from "#api/client/index.ts";
import type { Service } from "#api/types/core.v1.ts";
import type { KubeletDependencies } from "../base.ts";
import type { HostInfo } from "../node/host-info.ts";
import type { NodeSubsystem } from "../node/subsystem.ts";
import type { AdmitToNetwork, KubeletOptions } from "../options.ts";
import type { VolumeSubsystem } from "../volumes/subsystem.ts";
import { type ContainerStarter, createContainerStarter } from "./container-start.ts";
import type { ClusterDnsSettings } from "./dns.ts";
import { createImageManager, type ImageManager } from "./images.ts";
import { createPodLogs, type PodLogs } from "./pod-logs.ts";
import { ImagePullRecords } from "./image-pull-records.ts";

export interface ContainerSubsystem extends Disposable {
  readonly start: ContainerStarter;
  readonly admitToNetwork: AdmitToNetwork;
  /** Maximum restart backoff. Defaults to 5 minutes. */
  readonly restartDelayMsMax: number | undefined;
  readonly images: ImageManager;
  readonly logs: PodLogs;
  readonly extensions: NonNullable<KubeletOptions["extensions"]>;
  /** Root directory of the pod logs. */
  readonly logRoot: string;
  readonly names: ClusterDnsSettings;
  readonly services: Informer<Service>;
  /** Waits for the Service informer, which is needed for the containers' Service environment variables. */
  loadServices(): Promise<void>;
}

type ContainerSettings = Pick<
  KubeletOptions,
  | "admitToNetwork"
  | "clusterDns"
  | "clusterDomain"
  | "extensions"
  | "hasVirtualIps"
  | "logDirectory"
  | "restartDelayMsMax"
  | "seccompDefault"
  | "sharedImages"
>;

export interface ContainerSubsystemOptions {
  readonly hostInfo: HostInfo;
  readonly node: Pick<NodeSubsystem, "refresh">;
  readonly volumes: Pick<VolumeSubsystem, "volumes" | "devices" | "references">;
  readonly settings: ContainerSettings;
  readonly removeUnusedImages: () => Promise<void>;
}

export function createContainerSubsystem(
  base: KubeletDependencies,
  { hostInfo, node, volumes, settings, removeUnusedImages }: ContainerSubsystemOptions,
): ContainerSubsystem {
  const { world, client, runtime, host, events, directory, podDirectory, driverDirectory } = base;
  const names = {
    clusterDns: settings.clusterDns,
    clusterDomain: settings.clusterDomain,
    hasVirtualIps: settings.hasVirtualIps,
  };
  const services = createInformer({ world, client, resource: resourceReferences.services });
  const images = createImageManager({
    world,
    runtime,
    events,
    egress: host.egress,
    shared: settings.sharedImages,
    privateImages: new ImagePullRecords({ host, images: runtime.images, file: `${directory}/private-images.json` }),
    onPulled: node.refresh,
    removeUnused: removeUnusedImages,
    isOffline: () => isOffline(client),
  });
  const logRoot = settings.logDirectory ?? `${directory}/logs`;
  const logs = createPodLogs(host, logRoot);
  const start = createContainerStarter({
    world,
    runtime,
    host,
    events,
    images,
    volumes: volumes.volumes,
    devices: volumes.devices,
    references: volumes.references,
    names,
    podDirectory,
    logs,
    features: hostInfo.runtimeVersion,
    services: () => services.list(),
    machine: hostInfo.machine,
    seccomp: { isDefault: settings.seccompDefault ?? true, directory: `${driverDirectory}/seccomp` },
  });
  return {
    start,
    admitToNetwork: settings.admitToNetwork ?? (() => Promise.resolve(undefined)),
    restartDelayMsMax: settings.restartDelayMsMax,
    images,
    logs,
    extensions: settings.extensions ?? [],
    logRoot,
    names,
    services,
    async loadServices() {
      services.start();
      await services.synced;
    },
    [Symbol.dispose]: () => services.stop(),
  };
}
