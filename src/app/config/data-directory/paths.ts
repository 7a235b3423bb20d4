/**
 * Paths in a data directory. `agent reset` deletes a file only if it is declared here or matches a rule in
 * ownership.ts. A new top-level name begins with `kubun-`, because an existing node may have a user's file of any other.
 */
import { homedir } from "node:os";
import { join, resolve } from "node:path";
import { standardKubeletDirectory, standardPodLogDirectory } from "#node/kubelet/layout/index.ts";

export interface DataPaths {
  readonly root: string;
  /** The administrator's kubeconfig, used by commands that are given `--data-dir`. */
  readonly kubeconfig: string;
  readonly kubeletKubeconfig: string;
  readonly pki: string;
  /** The store's encryption keys. Kept outside `pki`, because backups include that directory. */
  readonly encryptionKeys: string;
  /** Former encryption keys, needed only for older backups. */
  readonly retiredEncryptionKeys: string;
  /** The revocations that this server knows. `agent reset` keeps them, so that a restore cannot undo them. */
  readonly revocations: string;
  /** The revocations that this node's kubelet knows. */
  readonly kubeletRevocations: string;
  /** Certificates from `agent kubeconfig` that are not yet recorded in the store. */
  readonly pendingCredentials: string;
  readonly member: string;
  /** See store-record.ts. */
  readonly storeRecord: string;
  /** Evidence that the store has lost acknowledged writes. See loss-report.ts. */
  readonly lostWrites: string;
  readonly kubelet: string;
  /** The logs of removed containers. */
  readonly logArchive: string;
  readonly runtime: string;
  /** Uploads and tags from `docker push`. */
  readonly registry: string;
  readonly network: string;
  readonly backups: string;
  /** The restic repositories that this node hosts for other nodes. */
  readonly keptBackups: string;
  /** The cluster snapshot in the latest backup that this server made, for `agent recover`. */
  readonly lastBackup: string;
  /** restic's caches and temporary files. */
  readonly backupWork: string;
  /** Remaining restore work for the first leader of a restored cluster. */
  readonly pendingRestore: string;
  /** The receivers that this server has alerted about losing its quorum. */
  readonly alerts: string;
  readonly history: string;
  readonly metrics: string;
  /** Executables and keys for NodePool providers, and the data of the local provider's machines. */
  readonly providers: string;
  /** The default for `--audit-log-path`. */
  readonly auditLog: string;
  readonly adminSocket: string;
  /** A file that is overwritten to test whether the directory is writable. */
  readonly probe: string;
  /** The socket through which this node's own processes reach the API. */
  readonly apiSocket: string;
  /** The HTTP proxy serves its metrics on this socket. */
  readonly ingressSocket: string;
  /** Records which subprocesses own the DNS and HTTP proxy ports. */
  readonly sockets: string;
  /** Unix sockets that lead into reverse tunnels. */
  readonly tunnels: string;
  /** The state and binaries of an upgrade in progress. */
  readonly upgrade: string;
  /** The files from before a conversion of the data format, until the node is healthy. */
  readonly conversion: string;
  /** The binary that this node ran before its last upgrade. */
  readonly previousBinary: string;
  /** The node's new keys and files while it rejoins. */
  readonly rejoin: string;
  /** The offline cache, encrypted with `offlineKey`. */
  readonly offline: string;
  readonly offlineKey: string;
  /** Why the agent last failed to start, or exited. */
  readonly lastFailure: string;
  /** Damaged files, and the reports of their repairs. */
  readonly quarantine: string;
  /** See node-file.ts. */
  readonly node: string;
}

export const systemDataDirectory = "/var/lib/kubun";
export const installedUnitPath = "/etc/systemd/system/kubun.service";
export const installedConfigPath = "/etc/kubun/config.yaml";
export const containerdSocket = "/run/containerd/containerd.sock";

export function dataPaths(root: string): DataPaths {
  return {
    root,
    kubeconfig: join(root, "admin.kubeconfig"),
    kubeletKubeconfig: join(root, "kubelet.kubeconfig"),
    pki: join(root, "pki"),
    encryptionKeys: join(root, "encryption.keys"),
    retiredEncryptionKeys: join(root, "encryption.keys.retired"),
    revocations: join(root, "revocations.json"),
    kubeletRevocations: join(root, "kubelet-revocations.json"),
    pendingCredentials: join(root, "pending-credentials"),
    member: join(root, "member"),
    storeRecord: join(root, "store.json"),
    lostWrites: join(root, "lost-writes"),
    kubelet: join(root, "kubelet"),
    logArchive: join(root, "log-archive"),
    runtime: join(root, "runtime"),
    registry: join(root, "registry"),
    network: join(root, "network"),
    backups: join(root, "backups"),
    keptBackups: join(root, "backups", "nodes"),
    lastBackup: join(root, "last-backup.db"),
    backupWork: join(root, "backup-work"),
    pendingRestore: join(root, "restore.json"),
    alerts: join(root, "alerts.json"),
    history: join(root, "history"),
    metrics: join(root, "metrics"),
    providers: join(root, "providers"),
    auditLog: join(root, "audit", "audit.log"),
    adminSocket: join(root, "agent.sock"),
    probe: join(root, ".probe"),
    apiSocket: join(root, "api.sock"),
    ingressSocket: join(root, "http.sock"),
    sockets: join(root, "sockets"),
    tunnels: join(root, "tunnels"),
    upgrade: join(root, "upgrade"),
    conversion: join(root, "kubun-conversion"),
    previousBinary: join(root, "agent.previous"),
    rejoin: join(root, "rejoin"),
    offline: join(root, "offline"),
    offlineKey: join(root, "offline.key"),
    lastFailure: join(root, "last-failure.json"),
    quarantine: join(root, "quarantine"),
    node: join(root, "node.json"),
  };
}

/**
 * With the default data directory, logs go where log collectors expect them. Otherwise they stay in the data directory.
 */
export const podLogDirectoryOf = (dataDirectory: string, runtime: string): string =>
  isUsualNode(dataDirectory, runtime) ? standardPodLogDirectory : join(resolve(dataDirectory), "kubelet", "logs");

/** With the default data directory, device and volume drivers find the kubelet where their manifests expect it. */
export const kubeletDriverDirectoryOf = (dataDirectory: string, runtime: string): string =>
  isUsualNode(dataDirectory, runtime) ? standardKubeletDirectory : join(resolve(dataDirectory), "kubelet");

/** A simulated node writes nothing outside of its data directory. */
const isUsualNode = (dataDirectory: string, runtime: string): boolean =>
  resolve(dataDirectory) === systemDataDirectory && runtime !== "simulated";

/** Returns `/var/lib/kubun` for root, and `~/.local/share/kubun` for other users. */
export function standardDataDirectory(): string {
  return process.getuid?.() === 0 ? systemDataDirectory : join(homedir(), ".local", "share", "kubun");
}
