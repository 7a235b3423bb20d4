/** Derives a CRI runtime's features and configuration from its responses. */
import { lookupTable } from "#lib/base/index.ts";
import type { CniDirectories } from "#node/network/io.ts";
import type { RuntimeVersion } from "../types.ts";
import { cgroupDrivers, fromMapEntries, type StatusResponse } from "./api.ts";

export interface CriDaemon {
  readonly version: RuntimeVersion;
  readonly cgroupDriver: (typeof cgroupDrivers)[number];
  /** Where the runtime looks for CNI configuration and plugins. */
  readonly cni: CniDirectories;
}

export interface CriDaemonResponses {
  readonly runtimeName: string;
  readonly runtimeVersion: string;
  /** The response to a verbose Status request. */
  readonly status: StatusResponse;
  /** Undefined if the runtime lacks the `RuntimeConfig` call, as containerd 1 does. */
  readonly cgroupDriver: number | undefined;
}

/** The part of containerd's configuration that its status includes. Other runtimes include no configuration. */
interface ContainerdConfig {
  readonly cni?: { readonly confDir?: string; readonly binDir?: string; readonly binDirs?: readonly string[] | null };
  readonly containerd?: {
    readonly defaultRuntimeName?: string;
    readonly runtimes?: Readonly<Record<string, { readonly options?: { readonly SystemdCgroup?: boolean } | null }>>;
  };
}

/**
 * First versions that support image volumes. CRI has no feature flag for image volumes, and older runtimes ignore
 * either the whole volume or its `subPath`.
 */
const firstWithImageMounts = lookupTable<readonly [major: number, minor: number]>({
  containerd: [2, 2],
  "cri-o": [1, 33],
});

export function describeCriDaemon({
  runtimeName,
  runtimeVersion,
  status,
  cgroupDriver: told,
}: CriDaemonResponses): CriDaemon {
  const { cni, containerd } = JSON.parse(fromMapEntries(status.info)["config"] ?? "{}") as ContainerdConfig;
  const usesSystemd = containerd?.runtimes?.[containerd.defaultRuntimeName ?? ""]?.options?.SystemdCgroup === true;
  const cgroupDriver = cgroupDrivers[told ?? -1] ?? (usesSystemd ? "systemd" : "cgroupfs");
  const [major = 0, minor = 0] = runtimeVersion.match(/\d+/g)?.map(Number) ?? [];
  const first = firstWithImageMounts[runtimeName];
  const handler = status.runtimeHandlers.find(({ name }) => name === "");
  return {
    version: {
      runtimeName,
      runtimeVersion,
      userNamespaces: false,
      // systemd would undo limits that are written directly to its cgroups.
      podCgroups: cgroupDriver === "cgroupfs",
      imageMounts: first !== undefined && (major > first[0] || (major === first[0] && minor >= first[1])),
      recursiveReadOnlyMounts: handler?.features?.recursiveReadOnlyMounts ?? false,
      supplementalGroupsPolicy: status.features?.supplementalGroupsPolicy ?? false,
    },
    cgroupDriver,
    cni: {
      configuration: cni?.confDir || "/etc/cni/net.d",
      plugins: cni?.binDirs?.length ? cni.binDirs : [cni?.binDir || "/opt/cni/bin"],
    },
  };
}

export function runtimeConditionOf({ status }: StatusResponse, type: "RuntimeReady" | "NetworkReady") {
  return status?.conditions.find((each) => each.type === type) ?? { status: false, message: `${type} is not reported` };
}
