/** Builds the Docker API's create options for sandboxes and containers. */
import type { ContainerCreateOptions, MountSettings } from "dockerode";
import { type CgroupResources, type ContainerConfig, RuntimeError, type SandboxConfig } from "../types.ts";
import { pauseCommand, pauseImage } from "./pause-image.ts";

/** Container labels that store the parts of a status which Docker does not track. */
export const dockerLabelKeys = {
  /** Identifies the owning runtime, because several nodes may share one Docker daemon. */
  owner: "dev.kubun.runtime.owner",
  type: "dev.kubun.runtime.type",
  podNamespace: "dev.kubun.pod.namespace",
  podName: "dev.kubun.pod.name",
  podUid: "dev.kubun.pod.uid",
  attempt: "dev.kubun.attempt",
  sandbox: "dev.kubun.sandbox",
  name: "dev.kubun.container.name",
  image: "dev.kubun.container.image",
  /** This and the next label hold the kubelet's labels and annotations as JSON. */
  labels: "dev.kubun.labels",
  annotations: "dev.kubun.annotations",
  hostNetwork: "dev.kubun.host-network",
} as const;

/** Container names are unique, so Docker refuses to create the same container twice. */
export const sandboxName = (owner: string, config: SandboxConfig): string =>
  `kubun-${owner}-${config.podUid}-${config.attempt}`;
export const containerName = (owner: string, sandboxId: string, config: ContainerConfig): string =>
  `kubun-${owner}-${sandboxId.slice(0, 12)}-${config.name}-${config.attempt}`;

const logConfig = { Type: "json-file", Config: { "max-size": "10m", "max-file": "5" } };

export interface DaemonProperties {
  /**
   * False if systemd manages Docker's cgroups. Docker then expects slices instead of paths, and pods share Docker's
   * cgroup.
   */
  readonly hasCgroupPaths: boolean;
}

export function sandboxOptions(owner: string, config: SandboxConfig, daemon: DaemonProperties): ContainerCreateOptions {
  return {
    name: sandboxName(owner, config),
    Image: pauseImage,
    Cmd: [pauseCommand],
    ...(config.hostNetwork ? {} : { Hostname: config.hostname }),
    Labels: {
      [dockerLabelKeys.owner]: owner,
      [dockerLabelKeys.type]: "sandbox",
      [dockerLabelKeys.podNamespace]: config.podNamespace,
      [dockerLabelKeys.podName]: config.podName,
      [dockerLabelKeys.podUid]: config.podUid,
      [dockerLabelKeys.attempt]: String(config.attempt),
      [dockerLabelKeys.hostNetwork]: String(config.hostNetwork),
      [dockerLabelKeys.labels]: JSON.stringify(config.labels),
      [dockerLabelKeys.annotations]: JSON.stringify(config.annotations),
    },
    HostConfig: {
      // kubun's pod network attaches the namespace.
      NetworkMode: config.hostNetwork ? "host" : "none",
      IpcMode: config.hostIpc ? "host" : "shareable",
      ...(config.hostPid ? { PidMode: "host" } : {}),
      ...(daemon.hasCgroupPaths ? { CgroupParent: `/${config.cgroupParent}` } : {}),
      Sysctls: { ...config.sysctls },
      // A seccomp filter slows startup, and is only needed if the containers can see, and thus trace, the pause
      // process.
      SecurityOpt: config.shareProcessNamespace ? [] : ["seccomp=unconfined"],
      CapDrop: ["ALL"],
      LogConfig: { Type: "none", Config: {} },
      RestartPolicy: { Name: "no" },
      ReadonlyRootfs: true,
    },
  };
}

export interface ContainerContext {
  readonly owner: string;
  readonly sandboxId: string;
  readonly sandbox: Pick<SandboxConfig, "hostPid" | "shareProcessNamespace" | "cgroupParent">;
  /** Path of the file that is mounted over the container's /etc/resolv.conf. */
  readonly resolvConf: string;
  readonly daemon: DaemonProperties;
  /** Contents of the seccomp profile, if the container specifies a file. */
  readonly seccompProfile?: string | undefined;
}

export function containerOptions(config: ContainerConfig, context: ContainerContext): ContainerCreateOptions {
  const { owner, sandboxId, sandbox, daemon } = context;
  const { security, resources } = config;
  const { appArmor } = security;
  const joined = `container:${sandboxId}`;
  const target = config.targetContainerId && `container:${config.targetContainerId}`;
  const pidMode = sandbox.hostPid ? "host" : sandbox.shareProcessNamespace ? joined : target;
  return {
    name: containerName(owner, sandboxId, config),
    Image: config.image,
    ...(config.command.length > 0 ? { Entrypoint: [...config.command] } : {}),
    // A command also replaces the image's default arguments.
    ...(config.args.length > 0 || config.command.length > 0 ? { Cmd: [...config.args] } : {}),
    ...(config.workingDirectory ? { WorkingDir: config.workingDirectory } : {}),
    ...userOption(config),
    Env: config.env.map(({ name, value }) => `${name}=${value}`),
    ...(config.stopSignal ? { StopSignal: config.stopSignal } : {}),
    OpenStdin: config.stdin,
    StdinOnce: config.stdinOnce,
    Tty: config.tty,
    Labels: {
      [dockerLabelKeys.owner]: owner,
      [dockerLabelKeys.type]: "container",
      [dockerLabelKeys.sandbox]: sandboxId,
      [dockerLabelKeys.name]: config.name,
      [dockerLabelKeys.attempt]: String(config.attempt),
      [dockerLabelKeys.image]: config.image,
      [dockerLabelKeys.labels]: JSON.stringify(config.labels),
      [dockerLabelKeys.annotations]: JSON.stringify(config.annotations),
    },
    HostConfig: {
      Devices: (config.devices ?? []).map(({ hostPath, containerPath, readOnly }) => {
        return { PathOnHost: hostPath, PathInContainer: containerPath, CgroupPermissions: readOnly ? "rm" : "rwm" };
      }),
      NetworkMode: joined,
      IpcMode: joined,
      ...(pidMode ? { PidMode: pidMode } : {}),
      ...(daemon.hasCgroupPaths ? { CgroupParent: `/${sandbox.cgroupParent}` } : {}),
      Mounts: mountsOf(config, context.resolvConf),
      ...resourceOptions(resources),
      OomScoreAdj: resources.oomScoreAdj,
      ...(resources.pidsLimit > 0 ? { PidsLimit: resources.pidsLimit } : {}),
      Privileged: security.privileged,
      ReadonlyRootfs: security.readOnlyRootFilesystem,
      CapAdd: [...security.addCapabilities],
      CapDrop: [...security.dropCapabilities],
      GroupAdd: security.supplementalGroups.map(String),
      SecurityOpt: [
        ...(security.seccomp === "unconfined" ? ["seccomp=unconfined"] : []),
        ...(context.seccompProfile === undefined ? [] : [seccompOption(context.seccompProfile)]),
        ...(appArmor ? [`apparmor=${typeof appArmor === "object" ? appArmor.profile : appArmor}`] : []),
        ...(security.allowPrivilegeEscalation ? [] : ["no-new-privileges:true"]),
      ],
      MaskedPaths: [...security.maskedPaths],
      ReadonlyPaths: [...security.readonlyPaths],
      LogConfig: logConfig,
      RestartPolicy: { Name: "no" },
    },
  };
}

/**
 * Validates the profile, because Docker would run the container without a filter if the profile were empty or
 * `unconfined`.
 */
function seccompOption(profile: string): string {
  if (/^\s*\{[^]*"defaultAction"\s*:\s*"SCMP_ACT_/.test(profile)) return `seccomp=${profile}`;
  throw new RuntimeError("CreateFailed", "invalid seccomp profile: it must be a JSON object with a defaultAction");
}

/** In an update, Docker treats 0 as "unchanged". */
export function resourceOptions(resources: CgroupResources) {
  return {
    CpuShares: resources.cpuShares,
    CpuQuota: resources.cpuQuotaUs,
    CpuPeriod: resources.cpuPeriodUs,
    Memory: resources.memoryLimitBytes,
    // Equal to the memory limit, so that the container gets no swap.
    MemorySwap: resources.memoryLimitBytes,
  };
}

function userOption({ security }: ContainerConfig): { readonly User?: string } {
  const user = security.runAsUserName ?? security.runAsUser?.toString();
  if (user === undefined && security.runAsGroup === undefined) return {};
  const group = security.runAsGroup === undefined ? "" : `:${security.runAsGroup}`;
  return { User: `${user ?? "0"}${group}` };
}

const propagations = { private: "rprivate", hostToContainer: "rslave", bidirectional: "rshared" } as const;

function mountsOf({ mounts }: ContainerConfig, resolvConf: string): MountSettings[] {
  const own = mounts.map(({ hostPath, containerPath, readOnly, propagation }): MountSettings => ({
    Type: "bind",
    Source: hostPath,
    Target: containerPath,
    ReadOnly: readOnly,
    BindOptions: { Propagation: propagations[propagation] },
  }));
  const hasOwn = mounts.some(({ containerPath }) => containerPath === "/etc/resolv.conf");
  return hasOwn ? own : [...own, { Type: "bind", Source: resolvConf, Target: "/etc/resolv.conf", ReadOnly: false }];
}
