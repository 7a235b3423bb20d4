/** Paths below a data directory. */
import { homedir } from "node:os";
import { join, resolve } from "node:path";

export interface DataPaths {
  readonly root: string;
  /** Of the administrator. Commands with `--data-dir` use it. */
  readonly kubeconfig: string;
  readonly pki: string;
  /** The keys with which the store is encrypted. Not in `pki`, because backups contain that. */
  readonly encryptionKeys: string;
  readonly member: string;
  readonly kubelet: string;
  /** Device drivers register here. */
  readonly plugins: string;
  readonly runtime: string;
  readonly network: string;
  readonly dns: string;
  readonly backups: string;
  readonly history: string;
  /** Programs and keys for the providers of NodePools, and the data of local machines. */
  readonly providers: string;
  /** Of servers, unless `--audit-log-path` names another file. */
  readonly auditLog: string;
  /** For the processes of this node, see processes/api-access.ts. */
  readonly apiSocket: string;
  /** For the metrics of the HTTP proxy. */
  readonly ingressSocket: string;
  /** See node-file.ts. */
  readonly node: string;
}

/** With the default data directory, the agent uses the folder where device drivers expect a kubelet. */
export const systemDataDirectory = "/var/lib/kubun";
export const usualPodLogs = "/var/log/pods";
const usualPlugins = "/var/lib/kubelet/plugins_registry";

export function dataPaths(root: string): DataPaths {
  return {
    root,
    kubeconfig: join(root, "admin.kubeconfig"),
    pki: join(root, "pki"),
    encryptionKeys: join(root, "encryption.keys"),
    member: join(root, "member"),
    kubelet: join(root, "kubelet"),
    plugins: root === systemDataDirectory ? usualPlugins : join(root, "kubelet", "plugins_registry"),
    runtime: join(root, "runtime"),
    network: join(root, "network"),
    dns: join(root, "dns"),
    backups: join(root, "backups"),
    history: join(root, "history"),
    providers: join(root, "providers"),
    auditLog: join(root, "audit", "audit.log"),
    apiSocket: join(root, "api.sock"),
    ingressSocket: join(root, "http.sock"),
    node: join(root, "node.json"),
  };
}

/** With the default data directory, logs are where log collectors look for them. Other nodes keep theirs to themselves. */
export const podLogsOf = (dataDirectory: string): string =>
  resolve(dataDirectory) === systemDataDirectory ? usualPodLogs : join(resolve(dataDirectory), "kubelet", "logs");

/** `/var/lib/kubun` as root, else below the home directory. */
export function defaultDataDirectory(): string {
  return process.getuid?.() === 0 ? systemDataDirectory : join(homedir(), ".local", "share", "kubun");
}
