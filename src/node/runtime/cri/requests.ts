/** Translates sandbox and container configurations to CRI requests. */
import {
  type CgroupResources,
  type ContainerConfig,
  type ContainerResources,
  hugePageName,
  type SandboxConfig,
} from "../types.ts";
import {
  type CriContainerConfig,
  toMapEntries,
  type Image,
  namespaceModes,
  type PodSandboxConfig,
  profileTypes,
  mountPropagations,
  protocols,
  type CriResources,
  type SecurityContext,
  signalValueOf,
} from "./api.ts";
import type { CriDaemon } from "./daemon.ts";
import { imageSpecOf } from "./images.ts";
import { criMetadataKeys } from "./records.ts";

export interface RequestContext {
  readonly owner: string;
  readonly cgroupDriver: CriDaemon["cgroupDriver"];
  readonly cgroupVersion: 1 | 2;
  readonly canLimitSwap?: boolean | undefined;
  /** False with the built-in network, which handles host ports itself. */
  readonly forwardsHostPorts?: boolean;
}

export function criSandboxRequest(config: SandboxConfig, context: RequestContext): PodSandboxConfig {
  const { owner, cgroupDriver, forwardsHostPorts } = context;
  const { ingress, egress } = config.bandwidth ?? {};
  const bandwidth = {
    ...(ingress && { "kubernetes.io/ingress-bandwidth": String(ingress) }),
    ...(egress && { "kubernetes.io/egress-bandwidth": String(egress) }),
  };
  return {
    metadata: { name: config.podName, uid: config.podUid, namespace: config.podNamespace, attempt: config.attempt },
    // With the host network, runtimes also use the host's UTS namespace.
    hostname: config.hostNetwork ? "" : config.hostname,
    logDirectory: config.logDirectory,
    dnsConfig: config.dns,
    portMappings: (forwardsHostPorts ? config.portMappings : []).map((each) => ({
      ...each,
      protocol: protocols.indexOf(each.protocol),
    })),
    labels: toMapEntries({ ...config.labels, [criMetadataKeys.owner]: owner }),
    annotations: toMapEntries({
      ...config.annotations,
      ...bandwidth,
      [criMetadataKeys.sandbox]: JSON.stringify(config),
    }),
    linux: {
      cgroupParent: `/${cgroupDriver === "systemd" ? systemdSliceOf(config.cgroupParent) : config.cgroupParent}`,
      securityContext: {
        namespaceOptions: namespacesOf(config),
        privileged: config.hasPrivilegedContainer,
        seccomp: { profileType: profileTypes.runtimeDefault },
      },
      sysctls: toMapEntries(config.sysctls),
    },
  };
}

/** `kubepods/pod1-2` → `kubepods.slice/kubepods-pod1_2.slice`. In a systemd slice name, a dash separates levels. */
export function systemdSliceOf(path: string): string {
  const names = path.split("/").map((name) => name.replaceAll("-", "_"));
  return names.map((_, index) => `${names.slice(0, index + 1).join("-")}.slice`).join("/");
}

function namespacesOf({ hostNetwork, hostIpc, hostPid, shareProcessNamespace }: SandboxConfig) {
  const { pod, container, node } = namespaceModes;
  const ownPid = shareProcessNamespace ? pod : container;
  return { network: hostNetwork ? node : pod, ipc: hostIpc ? node : pod, pid: hostPid ? node : ownPid };
}

export interface ContainerContext extends RequestContext {
  readonly sandbox: SandboxConfig;
  readonly image: Image;
}

export function criContainerRequest(config: ContainerConfig, context: ContainerContext): CriContainerConfig {
  const { name, attempt, command, args, logPath, stdin, stdinOnce, tty, stopSignal } = config;
  const mounts = config.mounts.map((mount) => ({
    containerPath: mount.containerPath,
    hostPath: mount.hostPath,
    readonly: mount.readOnly,
    recursiveReadOnly: mount.isRecursiveReadOnly,
    propagation: mountPropagations[mount.propagation],
    selinuxRelabel: mount.isInDataDirectory === true || mount.isManaged === true,
  }));
  const imageMounts = (config.imageMounts ?? []).map(({ containerPath, image, subPath }) => ({
    containerPath,
    image: imageSpecOf(image),
    imageSubPath: subPath,
    readonly: true,
  }));
  const swap = context.canLimitSwap && { "memory.swap.max": "0" };
  return {
    metadata: { name, attempt },
    command,
    args,
    logPath,
    stdin,
    stdinOnce,
    tty,
    image: { image: context.image.id, userSpecifiedImage: config.image },
    workingDir: config.workingDirectory,
    envs: config.env.map((variable) => ({ key: variable.name, value: variable.value })),
    mounts: [...mounts, ...imageMounts],
    devices: config.devices?.map(({ containerPath, hostPath, readOnly }) => ({
      containerPath,
      hostPath,
      permissions: readOnly ? "rm" : "rwm",
    })),
    labels: toMapEntries({ ...config.labels, [criMetadataKeys.owner]: context.owner }),
    annotations: toMapEntries({
      ...config.annotations,
      [criMetadataKeys.image]: config.image,
      ...(stopSignal === undefined ? {} : { [criMetadataKeys.stopSignal]: stopSignal }),
    }),
    linux: {
      resources: {
        ...criResourcesOf(config.resources, 0),
        oomScoreAdj: config.resources.oomScoreAdj,
        // Make the OOM killer kill all of the container's processes together.
        unified: context.cgroupVersion === 2 ? toMapEntries({ "memory.oom.group": "1", ...swap }) : [],
      },
      securityContext: securityOf(config, context),
    },
    stopSignal: stopSignal === undefined ? 0 : signalValueOf(stopSignal),
  };
}

/**
 * `noQuota` is the value for "no CPU limit": 0 for a new container, but -1 in an update, where 0 would keep the old
 * quota.
 */
export function criResourcesOf(
  resources: CgroupResources & Pick<ContainerResources, "hugePages">,
  noQuota: 0 | -1,
): CriResources {
  const { cpuShares, cpuQuotaUs, cpuPeriodUs, memoryLimitBytes, hugePages } = resources;
  return {
    cpuShares,
    cpuPeriod: cpuPeriodUs,
    cpuQuota: cpuQuotaUs || noQuota,
    // The second limit covers memory plus swap.
    memoryLimitInBytes: memoryLimitBytes,
    memorySwapLimitInBytes: memoryLimitBytes,
    hugepageLimits: hugePages?.map(({ pageBytes, bytes }) => ({ pageSize: hugePageName(pageBytes), limit: bytes })),
  };
}

function securityOf({ security, targetContainerId }: ContainerConfig, context: ContainerContext): SecurityContext {
  const { privileged, supplementalGroups, maskedPaths, readonlyPaths, runAsGroup } = security;
  const target = targetContainerId === undefined ? {} : { pid: namespaceModes.target, targetId: targetContainerId };
  return {
    privileged,
    supplementalGroups,
    maskedPaths,
    readonlyPaths,
    ...userOf(security, context.image),
    runAsGroup: runAsGroup === undefined ? undefined : { value: runAsGroup },
    capabilities: { addCapabilities: security.addCapabilities, dropCapabilities: security.dropCapabilities },
    namespaceOptions: { ...namespacesOf(context.sandbox), ...target },
    readonlyRootfs: security.readOnlyRootFilesystem,
    noNewPrivs: !security.allowPrivilegeEscalation,
    seccomp:
      typeof security.seccomp === "string"
        ? { profileType: profileTypes[security.seccomp] }
        : { profileType: profileTypes.localhost, localhostRef: security.seccomp.path },
    apparmor: appArmorOf(security),
    supplementalGroupsPolicy: security.hasStrictGroups ? 1 : 0,
  };
}

function appArmorOf({ appArmor }: ContainerConfig["security"]): SecurityContext["apparmor"] {
  if (typeof appArmor === "object") return { profileType: profileTypes.localhost, localhostRef: appArmor.profile };
  return appArmor && { profileType: profileTypes.unconfined };
}

/** CRI rejects a group without a user, so in that case this passes the image's user. */
function userOf({ runAsUser, runAsUserName, runAsGroup }: ContainerConfig["security"], image: Image): SecurityContext {
  if (runAsUser !== undefined) return { runAsUser: { value: runAsUser } };
  if (runAsUserName !== undefined) return { runAsUsername: runAsUserName };
  if (runAsGroup === undefined) return {};
  return image.username === "" ? { runAsUser: image.uid ?? { value: 0 } } : { runAsUsername: image.username };
}
