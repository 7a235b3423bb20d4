/**
 * Every kind of file in a data directory, with how its damage is detected and where it is repaired from. The scrub
 * mirrors what this table tells it to, and test/e2e/scrub damages each kind. A file without a kind fails that test.
 */
import type { RepairSource } from "#lib/scrub/index.ts";

export interface FileKind {
  /** Globs, relative to the data directory. */
  readonly paths: readonly string[];
  /**
   * - `mirror`: the scrub compares the file with a checksummed second copy.
   * - `checksum`: the file contains a checksum or has a recorded one, which the scrub verifies.
   * - `read`: the code that reads the file notices.
   * - `none`: kubun cannot tell what the file should contain, or never reads it.
   */
  readonly detection: "mirror" | "checksum" | "read" | "none";
  /** In order of preference. Empty if kubun cannot repair the file. */
  readonly sources: readonly RepairSource[];
  /** An administrator may delete the file, so it is never brought back. */
  readonly mayBeDeleted?: true;
}

/** The first match wins. */
export const fileKinds = {
  temporary: {
    paths: [
      "{.probe,*.sock,*.new,*.part,last-failure.json}",
      "{sockets,tunnels,rejoin,backup-work,backups/.upload,upgrade/uploads}/**",
      "registry/**/uploads/*",
      "member/{lock,reserve,*.tmp,*.incoming,*.recyclable}",
    ],
    detection: "none",
    sources: ["reissue"],
  },

  // Credentials and settings.
  authority: {
    paths: ["pki/{ca,*-ca}.{crt,key}", "pki/{service-account,node}.key"],
    detection: "mirror",
    sources: ["copy", "memory"],
  },
  certificate: { paths: ["pki/*.{crt,key,json}"], detection: "mirror", sources: ["copy", "reissue"] },
  encryptionKeys: { paths: ["encryption.keys"], detection: "mirror", sources: ["copy", "memory"] },
  retiredKeys: { paths: ["encryption.keys.retired"], detection: "mirror", sources: ["copy"], mayBeDeleted: true },
  nodeFile: { paths: ["node.json"], detection: "mirror", sources: ["copy"] },
  record: {
    paths: [
      "{store,revocations,kubelet-revocations,restore,alerts}.json",
      "kubelet/{file-systems,stale-copies,untrusted-directories,trusted-symlinks,private-images,volume-fences}.json",
      "network/{owner,paths}.json",
      "runtime/{owner,cri}.json",
      "registry/tags.json",
      "registry/namespaces/*/tags.json",
      "upgrade/{state,formats}.json",
      "pending-credentials/*.crt",
    ],
    detection: "mirror",
    sources: ["copy"],
  },
  kubeconfig: { paths: ["{admin,kubelet}.kubeconfig"], detection: "read", sources: ["reissue"] },
  offlineCache: { paths: ["offline.key", "offline/**"], detection: "read", sources: ["peer"] },

  // The store.
  raftLog: { paths: ["member/*.log"], detection: "checksum", sources: ["memory", "peer"] },
  raftSnapshot: { paths: ["member/*.snapshot"], detection: "checksum", sources: ["memory", "peer"] },
  raftBootRecord: { paths: ["member/boot"], detection: "read", sources: ["reissue"] },
  clusterSnapshot: { paths: ["backups/kubun-*.db"], detection: "checksum", sources: [], mayBeDeleted: true },
  /** `agent recover` checks it, and the next backup replaces it. */
  lastBackup: { paths: ["last-backup.db"], detection: "read", sources: ["reissue"] },
  history: { paths: ["{history,metrics}/*.db*"], detection: "read", sources: [], mayBeDeleted: true },

  // Images.
  /** The image store keeps their mirrors, and reads them too rarely for the kind `mirror`. */
  imageRecord: {
    paths: ["runtime/images/{records,layers}/*.json"],
    detection: "checksum",
    sources: ["copy", "memory", "blobs"],
  },
  imageLayer: { paths: ["runtime/images/layers/**"], detection: "checksum", sources: ["blobs"] },
  imageBlob: { paths: ["runtime/images/blobs/*"], detection: "checksum", sources: ["peer"] },
  /** A damaged blob is reported and counts as absent, so the next push uploads it. */
  registryBlob: { paths: ["registry/**/blobs/*"], detection: "checksum", sources: [] },

  // Pods. These records are mirrored by their writers, because they come and go faster than the scrub runs.
  podRecord: {
    paths: ["runtime/{sandboxes,containers}/*/*.json", "network/addresses/*"],
    detection: "read",
    sources: ["copy"],
  },
  /** These are written again when their pod or the machine starts. */
  podFile: {
    paths: [
      "runtime/{sandboxes,containers,writable-layers,bin}/**",
      "network/{*.before,*.boot,cni/*}",
      "kubelet/{pods,temporary-mounts,resource-claims,device-allocations,plugins,host-paths}/**",
      "kubelet/{allocatable-enforced,device-plugin-resources,interrupted-containers}",
    ],
    detection: "none",
    sources: ["reissue"],
  },
  log: {
    paths: ["{kubelet/logs,log-archive,audit}/**", "runtime/shim.log*"],
    detection: "none",
    sources: [],
    mayBeDeleted: true,
  },

  // Users' data.
  volumeMarker: { paths: ["kubelet/{volumes,snapshots}/.*.{identity,label}"], detection: "read", sources: ["reissue"] },
  /** Only a missing or replaced volume is detected. Its contents need a file system with checksums, and a backup. */
  volume: { paths: ["kubelet/{volumes,snapshots,pool}/**", "kubelet/pool.img"], detection: "none", sources: [] },
  /** A backup's verification reads it, and the next backup uploads what was lost. */
  repository: { paths: ["backups/nodes/**"], detection: "read", sources: ["reissue"] },
  binary: { paths: ["agent.previous", "upgrade/*/**"], detection: "read", sources: ["peer"] },
  administrator: { paths: ["providers/**"], detection: "none", sources: [], mayBeDeleted: true },
  setAside: {
    paths: [
      "{quarantine,lost-writes,kubun-conversion{,.new},former-*,*.lost-*}/**",
      "encryption.keys.kept*",
      "registry/**/damaged",
    ],
    detection: "none",
    sources: [],
    mayBeDeleted: true,
  },
} as const satisfies Record<string, FileKind>;

export type FileKindName = keyof typeof fileKinds;

/** `path` is relative to the data directory. */
export function fileKindOf(path: string): (FileKind & { readonly name: FileKindName }) | undefined {
  const names = Object.keys(fileKinds) as readonly FileKindName[];
  const name = names.find((each) => fileKinds[each].paths.some((pattern) => new Bun.Glob(pattern).match(path)));
  return name && { name, ...fileKinds[name] };
}
