/**
 * Flags for memory, disk and PID pressure, with the upstream kubelet's names and defaults. kubelet-policies.ts parses
 * the values.
 */
import type { NodeFlag } from "./node-flag.ts";
import * as read from "./read-flag.ts";

export const resourceFlags = {
  systemReserved: {
    flag: "--system-reserved <resources>",
    description: "resources that pods must leave for the host, such as cpu=500m,memory=1Gi",
    readList: (texts) => texts,
  },
  kubeReserved: {
    flag: "--kube-reserved <resources>",
    description: "resources that pods must leave for the agent and the container runtime",
    isRare: true,
    readList: (texts) => texts,
  },
  evictionHard: {
    flag: "--eviction-hard <thresholds>",
    description: "hard eviction thresholds (default: memory.available<100Mi, nodefs.available<10%, …)",
    readList: (texts) => texts,
  },
  evictionSoft: {
    flag: "--eviction-soft <thresholds>",
    description: "soft eviction thresholds, which evict pods after a grace period",
    isRare: true,
    readList: (texts) => texts,
  },
  evictionSoftGracePeriod: {
    flag: "--eviction-soft-grace-period <times>",
    description: "grace period for each soft threshold, such as memory.available=1m30s",
    isRare: true,
    readList: (texts) => texts,
  },
  evictionMinimumReclaim: {
    flag: "--eviction-minimum-reclaim <amounts>",
    description: "extra amount to free when evicting, such as nodefs.available=500Mi",
    isRare: true,
    readList: (texts) => texts,
  },
  evictionPodGraceSecondsMax: {
    flag: "--eviction-max-pod-grace-period <seconds>",
    description: "maximum termination grace period for soft evictions",
    isRare: true,
    default: "0",
    read: read.integer(0, 86_400),
  },
  pressureTransitionPeriodMs: {
    flag: "--eviction-pressure-transition-period <time>",
    description: "how long the node keeps reporting pressure after it has ended",
    isRare: true,
    default: "5m",
    read: read.duration(0),
  },
  imageHighThreshold: {
    flag: "--image-gc-high-threshold <percent>",
    description: "disk usage at which unused images are removed (default: 85)",
    read: read.integer(0, 100),
  },
  imageLowThreshold: {
    flag: "--image-gc-low-threshold <percent>",
    description: "disk usage at which image removal stops",
    isRare: true,
    default: "80",
    read: read.integer(0, 100),
  },
  imageAgeMinMs: {
    flag: "--minimum-image-ttl-duration <time>",
    description: "minimum age of an image before it can be removed",
    isRare: true,
    default: "2m",
    read: read.duration(0),
  },
  imageAgeMaxMs: {
    flag: "--image-maximum-gc-age <time>",
    description: "remove images that have been unused for this long; 0s keeps them while the disk has space",
    isRare: true,
    default: "0s",
    read: read.duration(0),
  },
  containerLogMaxSize: {
    flag: "--container-log-max-size <bytes>",
    description: "size at which a container log is rotated",
    default: "10Mi",
    read: read.text,
  },
  containerLogMaxFiles: {
    flag: "--container-log-max-files <number>",
    description: "maximum number of log files per container",
    isRare: true,
    default: "5",
    read: read.integer(2, 100),
  },
  logRetentionMs: {
    flag: "--log-retention <time>",
    description: "how long to keep the logs of removed containers; 0 keeps none",
    default: "168h",
    read: read.duration(0),
  },
  logRetentionMebibytes: {
    flag: "--log-retention-size <MiB>",
    description: "maximum disk space for the logs of removed containers",
    default: "1024",
    read: read.integer(1, 100_000),
  },
  podMaxPids: {
    flag: "--pod-max-pids <number>",
    description: "maximum processes and threads per pod; -1 for half of the machine's limit",
    default: "-1",
    read: read.integer(-1, 4_194_304),
  },
} as const satisfies Readonly<Record<string, NodeFlag>>;
