/** The Container Runtime Interface, `runtime.v1`: the messages and fields that kubun uses. */
import {
  bool,
  bytes,
  type ClientMethod,
  type MessageInit,
  int,
  ints,
  list,
  message,
  type MessageOf,
  type MessageType,
  nested,
  string,
  strings,
} from "#lib/grpc/index.ts";

const Empty = message({});
const Int64Value = message({ value: int(1) });
/** Protobuf encodes a map as a list of these. */
const Entry = message({ key: string(1), value: string(2) });
const map = (number: number) => list(number, () => Entry);
const one = <T>(number: number, type: MessageType<T>) => nested(number, () => type);
const many = <T>(number: number, type: MessageType<T>) => list(number, () => type);

export type MapEntries = readonly MessageOf<typeof Entry>[];

export const toMapEntries = (record: Readonly<Record<string, string>>): MapEntries =>
  Object.entries(record).map(([key, value]) => ({ key, value }));

export const fromMapEntries = (entries: MapEntries): Record<string, string> =>
  Object.fromEntries(entries.map(({ key, value }) => [key, value]));

export const namespaceModes = { pod: 0, container: 1, node: 2, target: 3 } as const;
export const mountPropagations = { private: 0, hostToContainer: 1, bidirectional: 2 } as const;
export const profileTypes = { runtimeDefault: 0, unconfined: 1, localhost: 2 } as const;
export const protocols = ["TCP", "UDP"] as const;
export const sandboxStates = ["ready", "notReady"] as const;
export const containerStates = ["created", "running", "exited", "unknown"] as const;
export const cgroupDrivers = ["systemd", "cgroupfs"] as const;

const NamespaceOption = message({ network: int(1), pid: int(2), ipc: int(3), targetId: string(4) });
const SecurityProfile = message({ profileType: int(1), localhostRef: string(2) });
const ImageSpec = message({ image: string(1), userSpecifiedImage: string(18) });
const SandboxMetadata = message({ name: string(1), uid: string(2), namespace: string(3), attempt: int(4) });
const ContainerMetadata = message({ name: string(1), attempt: int(2) });

const SandboxNetwork = message({ ip: string(1), additionalIps: many(2, message({ ip: string(1) })) });

const HugepageLimit = message({ pageSize: string(1), limit: int(2) });

const CriResources = message({
  cpuPeriod: int(1),
  cpuQuota: int(2),
  cpuShares: int(3),
  memoryLimitInBytes: int(4),
  oomScoreAdj: int(5),
  hugepageLimits: list(8, () => HugepageLimit),
  unified: map(9),
  memorySwapLimitInBytes: int(10),
});
export type CriResources = MessageInit<MessageOf<typeof CriResources>>;

const PodSandboxConfig = message({
  metadata: one(1, SandboxMetadata),
  hostname: string(2),
  logDirectory: string(3),
  dnsConfig: one(4, message({ servers: strings(1), searches: strings(2), options: strings(3) })),
  portMappings: many(5, message({ protocol: int(1), containerPort: int(2), hostPort: int(3), hostIp: string(4) })),
  labels: map(6),
  annotations: map(7),
  linux: one(
    8,
    message({
      cgroupParent: string(1),
      securityContext: one(
        2,
        message({ namespaceOptions: one(1, NamespaceOption), privileged: bool(6), seccomp: one(9, SecurityProfile) }),
      ),
      sysctls: map(3),
    }),
  ),
});
export type PodSandboxConfig = MessageInit<MessageOf<typeof PodSandboxConfig>>;

const Mount = message({
  containerPath: string(1),
  hostPath: string(2),
  readonly: bool(3),
  selinuxRelabel: bool(4),
  propagation: int(5),
  recursiveReadOnly: bool(8),
  image: one(9, ImageSpec),
  imageSubPath: string(10),
});

const SecurityContext = message({
  capabilities: one(1, message({ addCapabilities: strings(1), dropCapabilities: strings(2) })),
  privileged: bool(2),
  namespaceOptions: one(3, NamespaceOption),
  runAsUser: one(5, Int64Value),
  runAsUsername: string(6),
  readonlyRootfs: bool(7),
  supplementalGroups: ints(8),
  noNewPrivs: bool(11),
  runAsGroup: one(12, Int64Value),
  maskedPaths: strings(13),
  readonlyPaths: strings(14),
  seccomp: one(15, SecurityProfile),
  apparmor: one(16, SecurityProfile),
  /** 1 means strict. */
  supplementalGroupsPolicy: int(17),
});
export type SecurityContext = MessageInit<MessageOf<typeof SecurityContext>>;

const ContainerConfig = message({
  metadata: one(1, ContainerMetadata),
  image: one(2, ImageSpec),
  command: strings(3),
  args: strings(4),
  workingDir: string(5),
  envs: map(6),
  mounts: many(7, Mount),
  devices: many(8, message({ containerPath: string(1), hostPath: string(2), permissions: string(3) })),
  labels: map(9),
  annotations: map(10),
  logPath: string(11),
  stdin: bool(12),
  stdinOnce: bool(13),
  tty: bool(14),
  linux: one(15, message({ resources: one(1, CriResources), securityContext: one(2, SecurityContext) })),
  stopSignal: int(18),
});
export type CriContainerConfig = MessageInit<MessageOf<typeof ContainerConfig>>;

const PodSandbox = message({
  id: string(1),
  metadata: one(2, SandboxMetadata),
  state: int(3),
  /** All times are in nanoseconds. */
  createdAt: int(4),
  labels: map(5),
  annotations: map(6),
});
export type PodSandbox = MessageOf<typeof PodSandbox>;

const ContainerStatus = message({
  id: string(1),
  metadata: one(2, ContainerMetadata),
  state: int(3),
  createdAt: int(4),
  startedAt: int(5),
  finishedAt: int(6),
  exitCode: int(7),
  imageRef: string(9),
  reason: string(10),
  message: string(11),
  labels: map(12),
  annotations: map(13),
  logPath: string(15),
  user: one(18, message({ linux: one(1, message({ uid: int(1), gid: int(2), supplementalGroups: ints(3) })) })),
  stopSignal: int(19),
});
export type CriContainerStatus = MessageOf<typeof ContainerStatus>;

const Image = message({
  id: string(1),
  repoTags: strings(2),
  repoDigests: strings(3),
  size: int(4),
  uid: one(5, Int64Value),
  username: string(6),
  pinned: bool(8),
});
export type Image = MessageOf<typeof Image>;

const FilesystemUsage = message({
  fsId: one(2, message({ mountpoint: string(1) })),
  usedBytes: one(3, Int64Value),
  inodesUsed: one(4, Int64Value),
});

const StatusResponse = message({
  status: one(1, message({ conditions: many(1, message({ type: string(1), status: bool(2), message: string(4) })) })),
  info: map(2),
  runtimeHandlers: many(
    3,
    message({ name: string(1), features: one(2, message({ recursiveReadOnlyMounts: bool(1) })) }),
  ),
  features: one(4, message({ supplementalGroupsPolicy: bool(1) })),
});
export type StatusResponse = MessageOf<typeof StatusResponse>;

const ById = message({ id: string(1), verbose: bool(2) });
const Id = message({ id: string(1) });
const ByImage = message({ image: one(1, ImageSpec) });
const Url = message({ url: string(1) });

const methodsOf =
  (service: string) =>
  <Request, Response>(
    name: string,
    request: MessageType<Request>,
    response: MessageType<Response>,
  ): ClientMethod<Request, Response> => ({ path: `/runtime.v1.${service}/${name}`, request, response });
const runtime = methodsOf("RuntimeService");
const images = methodsOf("ImageService");

export const cri = {
  version: runtime("Version", Empty, message({ runtimeName: string(2), runtimeVersion: string(3) })),
  status: runtime("Status", message({ verbose: bool(1) }), StatusResponse),
  runtimeConfig: runtime("RuntimeConfig", Empty, message({ linux: one(1, message({ cgroupDriver: int(1) })) })),
  /** A server-streaming method. */
  events: runtime("GetContainerEvents", Empty, Empty),

  runSandbox: runtime("RunPodSandbox", message({ config: one(1, PodSandboxConfig), runtimeHandler: string(2) }), Id),
  stopSandbox: runtime("StopPodSandbox", Id, Empty),
  removeSandbox: runtime("RemovePodSandbox", Id, Empty),
  sandboxStatus: runtime(
    "PodSandboxStatus",
    ById,
    message({ status: one(1, message({ network: one(5, SandboxNetwork) })), info: map(2) }),
  ),
  listSandboxes: runtime(
    "ListPodSandbox",
    message({ filter: one(1, message({ labelSelector: map(3) })) }),
    message({ items: many(1, PodSandbox) }),
  ),

  createContainer: runtime(
    "CreateContainer",
    message({ sandboxId: string(1), config: one(2, ContainerConfig), sandboxConfig: one(3, PodSandboxConfig) }),
    Id,
  ),
  startContainer: runtime("StartContainer", Id, Empty),
  stopContainer: runtime("StopContainer", message({ id: string(1), timeout: int(2) }), Empty),
  removeContainer: runtime("RemoveContainer", Id, Empty),
  updateContainer: runtime("UpdateContainerResources", message({ id: string(1), linux: one(2, CriResources) }), Empty),
  containerStatus: runtime("ContainerStatus", ById, message({ status: one(1, ContainerStatus), info: map(2) })),
  containerStats: runtime(
    "ContainerStats",
    Id,
    message({ stats: one(1, message({ layer: one(4, FilesystemUsage) })) }),
  ),
  listContainers: runtime(
    "ListContainers",
    message({ filter: one(1, message({ labelSelector: map(4) })) }),
    message({ containers: many(1, message({ id: string(1), sandboxId: string(2), state: int(6) })) }),
  ),
  reopenLog: runtime("ReopenContainerLog", Id, Empty),

  execSync: runtime(
    "ExecSync",
    message({ id: string(1), cmd: strings(2), timeout: int(3) }),
    message({ stdout: bytes(1), stderr: bytes(2), exitCode: int(3) }),
  ),
  exec: runtime(
    "Exec",
    message({ id: string(1), cmd: strings(2), tty: bool(3), stdin: bool(4), stdout: bool(5), stderr: bool(6) }),
    Url,
  ),
  attach: runtime(
    "Attach",
    message({ id: string(1), stdin: bool(2), tty: bool(3), stdout: bool(4), stderr: bool(5) }),
    Url,
  ),

  listImages: images("ListImages", Empty, message({ images: many(1, Image) })),
  imageStatus: images("ImageStatus", ByImage, message({ image: one(1, Image) })),
  pullImage: images(
    "PullImage",
    message({
      image: one(1, ImageSpec),
      auth: one(2, message({ username: string(1), password: string(2), serverAddress: string(4) })),
    }),
    message({ imageRef: string(1) }),
  ),
  removeImage: images("RemoveImage", ByImage, Empty),
  imageFsInfo: images("ImageFsInfo", Empty, message({ imageFilesystems: many(1, FilesystemUsage) })),
};

/** CRI numbers signals in this order, from 1. The real-time signals follow. */
const signalNames = (
  "ABRT ALRM BUS CHLD CLD CONT FPE HUP ILL INT IO IOT KILL PIPE POLL PROF PWR QUIT SEGV STKFLT STOP SYS TERM TRAP " +
  "TSTP TTIN TTOU URG USR1 USR2 VTALRM WINCH XCPU XFSZ"
).split(" ");

/**
 * Returns the CRI number of a signal such as `SIGQUIT` or `SIGRTMIN+3`. An unknown name yields 0, which selects the
 * image's signal.
 */
export function signalValueOf(name: string): number {
  const [, end, offset = "0"] = /^SIGRT(MIN|MAX)([+-]\d+)?$/.exec(name) ?? [];
  if (end !== undefined) return (end === "MIN" ? 35 : 65) + Number(offset);
  return signalNames.indexOf(name.slice("SIG".length)) + 1;
}
