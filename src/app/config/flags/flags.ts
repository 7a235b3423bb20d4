/**
 * The flags of `agent up` and `agent join`. The command-line options, their help, the keys of the `--config` file (the
 * same names in camel case) and `NodeConfig` are all derived from this list.
 */
import { hostname } from "node:os";
import { resolve } from "node:path";
import { addressAt, cidrsOf, ipFamilyOf, isLoopbackIp } from "#lib/base/index.ts";
import {
  dataPaths,
  kubeletDriverDirectoryOf,
  podLogDirectoryOf,
  standardDataDirectory,
} from "../data-directory/paths.ts";
import { accessFlags } from "./access-flags.ts";
import { auditFlags } from "./audit-flags.ts";
import type { NodeFlag } from "./node-flag.ts";
import { podFlags } from "./pod-flags.ts";
import { resourceFlags } from "./resource-flags.ts";
import * as read from "./read-flag.ts";

export const optionalFeatures = [
  "kubelet",
  "proxy",
  "dns",
  "scheduler",
  "controllers",
  "load-balancer",
  "ingress",
  "volume-snapshots",
  "etcd",
  "upgrade",
  "web",
  "monitoring",
] as const;
/** A restarting node is unresponsive for a few seconds, and must not be replaced for that. */
const replaceAfterMsMin = 5_000;

const node = {
  dataDirectory: {
    flag: "--data-dir <dir>",
    isCommon: true,
    description: "directory for all of the node's data (default: as installed, or else /var/lib/kubun as root)",
    default: standardDataDirectory,
    read: (text) => resolve(text),
  },
  nodeName: {
    flag: "--node-name <name>",
    isCommon: true,
    description: "name of the node (default: the hostname)",
    // A hostname may contain characters that are invalid in a DNS name.
    default: () => hostname().replaceAll(/[^\w.-]|_/g, "-"),
    read: read.dnsName,
  },
  disabled: {
    flag: "--disable <features>",
    isCommon: true,
    description:
      "comma-separated features to disable: kubelet, proxy, dns, scheduler, controllers, load-balancer, ingress, volume-snapshots, etcd, upgrade, web (dashboard and documentation)",
    readList: (texts, flag) => new Set(texts.map((text) => read.choice(...optionalFeatures).read(text, flag))),
  },
  isApiOnly: {
    flag: "--api-only",
    description:
      "run only the API server and the store, without a node, scheduler or controllers (docs/guides/extending.md)",
    default: "false",
    read: read.boolean,
  },
  enabledAdmissionPlugins: {
    flag: "--enable-admission-plugins <names>",
    description:
      "admission plugins to enable, such as AlwaysPullImages or EventRateLimit (docs/reference/admission.md)",
    readList: (texts) => texts,
  },
  disabledAdmissionPlugins: {
    flag: "--disable-admission-plugins <names>",
    description: "admission plugins to disable, such as PodSecurity or LimitRanger",
    readList: (texts) => texts,
  },
  externalIpRanges: {
    flag: "--external-ips <cidrs>",
    description: "comma-separated CIDRs that Services may use in externalIPs (default: none)",
    readList: read.cidrs,
  },
  admissionConfigFile: {
    flag: "--admission-control-config-file <file>",
    description: "AdmissionConfiguration file, as for kube-apiserver",
    read: read.text,
  },
  notReadyTolerationSeconds: {
    flag: "--default-not-ready-toleration-seconds <number>",
    description: "how long new pods tolerate a not-ready node (default: 5, or 300 for Jobs and bare pods)",
    read: read.integer(0, Number.MAX_SAFE_INTEGER),
  },
  unreachableTolerationSeconds: {
    flag: "--default-unreachable-toleration-seconds <number>",
    description: "how long new pods tolerate an unreachable node (default: 5, or 300 for Jobs and bare pods)",
    read: read.integer(0, Number.MAX_SAFE_INTEGER),
  },
  schedulerConfigFile: {
    flag: "--scheduler-config <file>",
    description: "KubeSchedulerConfiguration file, as for kube-scheduler",
    read: read.text,
  },
  logLevel: {
    flag: "--log-level <level>",
    description: "debug, info, warn or error",
    default: "warn",
    ...read.choice("debug", "info", "warn", "error"),
  },
  labels: {
    flag: "--label <key=value>",
    isCommon: true,
    description: "label to add to the node; repeatable",
    readList: read.labels,
  },
  taints: {
    flag: "--taint <key=value:effect>",
    description: "taint to add when the node first registers; repeatable",
    readList: read.taints,
  },
  maxPods: {
    flag: "--max-pods <number>",
    description: "maximum number of pods on the node",
    default: "110",
    read: read.integer(1, 100_000),
  },
  // The kubelet sends a heartbeat every second. Pods tolerate a dead node for another 5 s, so they move within 10 s.
  nodeLeaseDurationSeconds: {
    flag: "--node-lease-duration-seconds <number>",
    description:
      "seconds without a heartbeat before the node is marked not ready (default: 4, or 60 with --remote); from 40, the node only renews its Lease, which suits large clusters",
    default: (textOf) => (textOf("--remote") === "true" ? "60" : "4"),
    read: read.integer(4, 300),
  },
  restartDelayMsMax: {
    flag: "--max-container-restart-period <time>",
    description: "maximum backoff before an exited container restarts, from 1s to 5m",
    default: "5m",
    read: read.duration(1_000, 300_000),
  },
  seccompDefault: {
    flag: "--seccomp-default <bool>",
    description: "apply RuntimeDefault to containers without a seccomp profile",
    default: "true",
    read: read.boolean,
  },
  podLogsDir: {
    flag: "--pod-logs-dir <dir>",
    description: "directory for container logs (default: /var/log/pods, unless --data-dir is set)",
    default: (textOf) => podLogDirectoryOf(textOf("--data-dir"), textOf("--runtime")),
    read: (text) => resolve(text),
  },
  driverDir: {
    flag: "--driver-dir <dir>",
    description:
      "directory where CSI and DRA drivers find the kubelet (default: /var/lib/kubelet, unless --data-dir is set)",
    default: (textOf) => kubeletDriverDirectoryOf(textOf("--data-dir"), textOf("--runtime")),
    read: (text) => resolve(text),
  },
  proxyMode: {
    flag: "--proxy-mode <mode>",
    description: "Service proxy mode: auto, nftables, iptables or userspace",
    default: "auto",
    ...read.choice("auto", "nftables", "iptables", "userspace"),
  },
  proxyHealthAddress: {
    flag: "--proxy-health-address <address>",
    description: "address for the Service proxy's health check on port 10256, for load balancers (default: disabled)",
    read: read.ip,
  },
  runtime: {
    flag: "--runtime <name>",
    isCommon: true,
    description: "container runtime: embedded, cri, docker or simulated",
    default: "embedded",
    ...read.choice("embedded", "cri", "docker", "simulated"),
  },
  criSocket: {
    flag: "--container-runtime-endpoint <socket>",
    description: "CRI socket for --runtime cri (default: containerd's socket)",
    read: read.unixSocket,
  },
  registriesFile: {
    flag: "--private-registry <file>",
    description: "file with registry mirrors, CAs and credentials (default: /etc/kubun/registries.yaml)",
    read: (text) => resolve(text),
  },
  usesOnlyMirrors: {
    flag: "--disable-default-registry-endpoint <bool>",
    description: "never fall back to the registry itself if it has mirrors",
    default: "false",
    read: read.boolean,
  },
  kubeconfigPath: {
    flag: "--write-kubeconfig <file>",
    isCommon: true,
    description: "write the kubeconfig to this file in addition to <data-dir>/admin.kubeconfig",
    default: (textOf) => dataPaths(textOf("--data-dir")).kubeconfig,
    read: (text) => resolve(text),
  },
  accessLogPath: {
    flag: "--access-log-path <file>",
    description: 'access log for Ingresses and Gateways; "-" for standard output (default: none)',
    read: read.fileToWrite,
  },
} as const satisfies Readonly<Record<string, NodeFlag>>;

const addresses = {
  bind: {
    flag: "--bind <address>",
    isCommon: true,
    description: "address to listen on (default: all)",
    read: read.ip,
  },
  advertise: {
    flag: "--advertise <address>",
    isCommon: true,
    description: "address at which other nodes reach this node; up to one per IP family, comma-separated",
    readList: read.ipOfEachFamily,
  },
  externalAddresses: {
    flag: "--node-external-ip <address>",
    isCommon: true,
    description: "public address of a node behind NAT; up to one per IP family, comma-separated",
    readList: read.externalIps,
  },
  apiAddress: {
    flag: "--api-address <ip>",
    description:
      'unused LAN address for the API that moves to a healthy server; applies to the whole cluster, and "none" removes it',
    read: (text, flag) => (text === "none" ? text : read.externalIps([text], flag)[0]!),
  },
  tlsNames: {
    flag: "--tls-san <name>",
    isCommon: true,
    description: "additional name or address for the API server certificate; repeatable",
    readList: read.certificateNames,
  },
  podNetwork: {
    flag: "--pod-network <mode>",
    isCommon: true,
    description: 'how pod traffic is carried between nodes; "cni" leaves the whole pod network to a CNI plugin',
    default: "auto",
    ...read.choice("auto", "routes", "vxlan", "wireguard", "cni"),
  },
  routedNetworks: {
    flag: "--allow-routing-from <cidrs>",
    description: "comma-separated CIDRs that may route to pods and Services through this node (default: none)",
    readList: read.cidrs,
  },
  apiPort: { flag: "--api-port <port>", description: "API server port", default: "6443", read: read.port },
  peerPort: {
    flag: "--peer-port <port>",
    description: "port for traffic between servers",
    default: "2380",
    read: read.port,
  },
  kubeletPort: { flag: "--kubelet-port <port>", description: "kubelet port", default: "10250", read: read.port },
  acmeDnsFile: {
    flag: "--acme-dns-config <file>",
    description: "file with the DNS zones for ACME DNS-01 challenges (wildcard and private hosts)",
    read: read.text,
  },
  httpPort: { flag: "--http-port <port>", description: "HTTP port for Ingresses", default: "80", read: read.port },
  httpsPort: { flag: "--https-port <port>", description: "HTTPS port for Ingresses", default: "443", read: read.port },
  etcdListen: {
    flag: "--etcd-listen <address>",
    description: "listen address of the etcd API (default: 127.0.0.1:2379)",
    default: (textOf) => (isLoopbackIp(textOf("--bind")) ? textOf("--bind") : "127.0.0.1"),
    read: read.hostAndPort(2379),
  },
} as const satisfies Readonly<Record<string, NodeFlag>>;

const serviceCidrs = { IPv4: "10.43.0.0/16", IPv6: "fd00:43::/112" } as const;

const cluster = {
  podCidr: {
    flag: "--pod-cidr <cidr>",
    description: "address range for pods: IPv4, IPv6, or both, comma-separated",
    default: "10.42.0.0/16",
    read: read.cidrOfEachFamily([48, 112]),
  },
  serviceCidr: {
    flag: "--service-cidr <cidr>",
    description: `address range for Services (default: ${serviceCidrs.IPv4}, ${serviceCidrs.IPv6}, matching the families of --pod-cidr)`,
    default: (textOf) =>
      textOf("--pod-cidr")
        .split(",")
        .map((range) => serviceCidrs[ipFamilyOf(range)])
        .join(),
    read: read.cidrOfEachFamily([64, 124]),
  },
  nodePorts: {
    flag: "--node-port-range <range>",
    description: "port range for NodePort Services",
    default: "30000-32767",
    read: read.portRange,
  },
  dnsAddress: {
    flag: "--dns-address <address>",
    description: "cluster DNS address (default: the tenth address of --service-cidr)",
    default: (textOf) => addressAt(cidrsOf(textOf("--service-cidr"))[0]!, 10),
    read: read.ip,
  },
  clusterDomain: {
    flag: "--cluster-domain <domain>",
    description: "cluster DNS domain",
    default: "cluster.local",
    read: read.text,
  },
} as const satisfies Readonly<Record<string, NodeFlag>>;

const store = {
  datastoreEndpoints: {
    flag: "--datastore-endpoint <url>",
    description: "endpoint of an external etcd to use instead of the embedded store; repeatable",
    readList: read.etcdEndpoints,
  },
  datastoreCa: {
    flag: "--datastore-cafile <file>",
    description: "CA certificate of the external etcd",
    read: read.file,
  },
  datastoreCert: {
    flag: "--datastore-certfile <file>",
    description: "client certificate for the external etcd",
    read: read.file,
  },
  datastoreKey: {
    flag: "--datastore-keyfile <file>",
    description: "client key for the external etcd",
    read: read.file,
  },
  maxVoters: {
    flag: "--max-voters <number>",
    description: "maximum number of voting servers: 1, 3, 5 or 7",
    default: "5",
    read: read.oddNumber(1, 7),
  },
  replaceAfterMs: {
    flag: "--replace-voter-after <time>",
    description: "replace a voter that has been unreachable for this long",
    default: "5m",
    read: read.duration(replaceAfterMsMin),
  },
  snapshotSchedule: {
    flag: "--snapshot-schedule <cron>",
    description: 'cron schedule (UTC) for cluster snapshots, such as "0 */6 * * *", or off',
    default: "@every 24h",
    read: read.text,
  },
  snapshotLocation: {
    flag: "--snapshot-target <location>",
    description: "directory or s3://bucket/prefix for snapshots (default: <data-dir>/backups)",
    read: (text) => (text.startsWith("s3://") ? text : resolve(text)),
  },
  snapshotsKept: {
    flag: "--snapshot-retention <number>",
    description: "number of scheduled snapshots to keep",
    default: "5",
    read: read.integer(1, 10_000),
  },
  encryptionConfigFile: {
    flag: "--encryption-provider-config <file>",
    description: "EncryptionConfiguration file, as for kube-apiserver (default: encrypt Secrets with generated keys)",
    read: (text) => resolve(text),
  },
  reloadsEncryptionConfig: {
    flag: "--encryption-provider-config-automatic-reload <bool>",
    description: "reload the encryption configuration when the file changes",
    default: "false",
    ...read.choice("true", "false"),
  },
  historyAgeMs: {
    flag: "--history-retention <time>",
    description: "how long to keep earlier versions of objects; 0 disables history (default: 168h)",
    default: (textOf) => (textOf("--api-only") === "true" ? "0" : "168h"),
    read: read.duration(0),
  },
  storeMebibytes: {
    flag: "--store-quota <MiB>",
    description: "maximum total size of all objects (default: one eighth of the memory)",
    read: read.integer(1, 1_000_000),
  },
  historyMebibytes: {
    flag: "--history-size <MiB>",
    description: "maximum disk space for the history",
    default: "1024",
    read: read.integer(1, 1_000_000),
  },
  s3Endpoint: {
    flag: "--s3-endpoint <url>",
    description: "S3 endpoint for snapshots (default: $AWS_ENDPOINT_URL)",
    read: read.text,
  },
  s3Region: {
    flag: "--s3-region <region>",
    description: "S3 region for snapshots (default: $AWS_REGION)",
    read: read.text,
  },
} as const satisfies Readonly<Record<string, NodeFlag>>;

const joining = {
  token: {
    flag: "--token <token>",
    isCommon: true,
    description: 'join token from "agent token create"; briefly visible to other users (default: $KUBUN_TOKEN)',
    read: read.text,
  },
  tokenFile: {
    flag: "--token-file <file>",
    description: "file that contains the join token, or - for standard input",
    read: read.text,
  },
  role: {
    flag: "--role <role>",
    isCommon: true,
    description: "role of the node: auto, voter or worker",
    default: "auto",
    ...read.choice("auto", "voter", "worker"),
  },
  isRemote: {
    flag: "--remote",
    description: "minimize traffic, for a worker on a slow or metered link",
    default: "false",
    read: read.boolean,
  },
} as const satisfies Readonly<Record<string, NodeFlag>>;

/** `agent up --help` and `agent join --help` show the flags in these groups. */
export const flagGroups = {
  node,
  addresses,
  resources: resourceFlags,
  pods: podFlags,
  cluster,
  store,
  access: accessFlags,
  audit: auditFlags,
  joining,
};

/** All flags, keyed by their field name in `NodeConfig`. */
export const nodeFlags = {
  ...node,
  ...addresses,
  ...resourceFlags,
  ...podFlags,
  ...cluster,
  ...store,
  ...accessFlags,
  ...auditFlags,
  ...joining,
};

type ValueOf<Flag> = Flag extends { readonly readList: (...parameters: never) => infer Value }
  ? Value
  : Flag extends { readonly read: (...parameters: never) => infer Value }
    ? Flag extends { readonly default: unknown }
      ? Value
      : Value | undefined
    : never;

export type FlagValues = { readonly [Name in keyof typeof nodeFlags]: ValueOf<(typeof nodeFlags)[Name]> };

/** `--api-port <port>` → `--api-port` */
export const flagName = ({ flag }: NodeFlag): string => flag.split(" ")[0];

/**
 * Converts `--api-port <port>` to `apiPort`, the key in the configuration file and in the parsed command-line options.
 */
export const settingKey = (flag: NodeFlag): string =>
  flagName(flag)
    .slice("--".length)
    .replace(/-(.)/g, (_, letter: string) => letter.toUpperCase());
