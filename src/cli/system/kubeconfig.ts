/** Finds a command's kubeconfig and connects to its server. */
import { accessSync, constants, existsSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { loadKubeconfig, UnsupportedKubeconfigError } from "#api/client/index.ts";
import { ApiError } from "#api/index.ts";
import type { Status } from "#api/types/meta.v1.ts";
import {
  dataPaths,
  defaultDataDirectory,
  explainMissingNode,
  installedUnitPath,
  startCommandOf,
  systemDataDirectory,
  userAgent,
} from "#app/index.ts";
import { type Endpoint, unauthorizedErrorOf } from "../connection/connection-errors.ts";
import type { Connection, ConnectionOptions } from "../connection/connection.ts";
import { FailoverUpstream } from "../connection/failover.ts";
import { kubeconfigFromEnv, kubeconfigsFromEnv, findSingleRunningNode } from "../connection/local-node.ts";
import { WebSocketUpgradeError } from "../connection/websocket.ts";
import { UnsupportedError, UsageError } from "../errors.ts";

export async function connectWithKubeconfig(options: ConnectionOptions): Promise<Connection> {
  const paths = findKubeconfigs(options.kubeconfig ?? kubeconfigIn(options.dataDir));
  const [kubeconfig] = paths;
  const { connection, credentials } = await loadKubeconfig(paths, options).catch((error: unknown) => {
    throw error instanceof UnsupportedKubeconfigError ? new UnsupportedError(error.message) : error;
  });
  const { server, namespace } = connection;
  if (!/^https?:\/\//.test(server) || !URL.canParse(server)) {
    throw new UsageError(
      `the server in ${kubeconfig} is ${JSON.stringify(server)}; expected a URL such as https://host:6443`,
    );
  }
  const endpoint = { server, kubeconfig, credentials };
  const cluster = options.failsOver === false ? undefined : connection.cluster;
  const upstream = new FailoverUpstream({ ...endpoint, cluster });
  return {
    ...endpoint,
    upstream,
    namespace,
    userAgent,
    async transport(request) {
      const response = await upstream.fetch(request);
      const mayBeAnonymous = response.status === 403 && !credentials.impersonation;
      if (response.status === 401 || (mayBeAnonymous && (await isAnonymous(response))))
        throw unauthorizedErrorOf(endpoint);
      return response;
    },
    openSocket: (path, protocol, signal) =>
      upstream.openSocket(path, protocol, signal).catch((error: unknown) => {
        throw explainUpgrade(error, endpoint);
      }),
  };
}

/**
 * Returns undefined for a worker, which has no admin kubeconfig, so that the default lookup applies. A mistyped
 * directory still yields a path, so that it fails instead of reaching another cluster.
 */
function kubeconfigIn(dataDirectory: string | undefined): string | undefined {
  if (dataDirectory === undefined) return undefined;
  const { node, kubeconfig } = dataPaths(dataDirectory);
  return existsSync(node) && !existsSync(kubeconfig) ? undefined : kubeconfig;
}

/** Returns the error that the server sent, if it sent one. */
function explainUpgrade(error: unknown, endpoint: Endpoint): unknown {
  if (!(error instanceof WebSocketUpgradeError)) return error;
  if (error.status === 401) return unauthorizedErrorOf(endpoint);
  const status = parseStatus(error.body);
  return status ? new ApiError(status) : error;
}

function parseStatus(text: string): Status | undefined {
  try {
    const parsed = JSON.parse(text) as Status | null;
    return parsed?.kind === "Status" ? parsed : undefined;
  } catch {
    return undefined; // for example the HTML page of a proxy
  }
}

/** A request without accepted credentials is served as the user `system:anonymous`, which has almost no permissions. */
async function isAnonymous(response: Response): Promise<boolean> {
  return (await response.clone().text()).includes('User \\"system:anonymous\\"');
}

/**
 * Tries, in order: --kubeconfig, the first existing file in $KUBECONFIG, the admin kubeconfig in the default data
 * directory, ~/.kube/config, and the admin kubeconfig of the only node running on this machine.
 */
export function findKubeconfig(explicit: string | undefined): string {
  const chosen = explicit || kubeconfigFromEnv();
  if (chosen) return readable(chosen);
  const candidates = [dataPaths(defaultDataDirectory()).kubeconfig, join(homedir(), ".kube", "config")];
  const found = candidates.find((path) => existsSync(path));
  if (found) return readable(found);
  const running = findSingleRunningNode();
  if (running && existsSync(dataPaths(running).kubeconfig)) return readable(dataPaths(running).kubeconfig);
  throw new UsageError(`no kubeconfig: neither ${candidates.join(" nor ")} exists; ${adviceWithoutKubeconfig()}`);
}

/** Like `findKubeconfig`, but also returns the other files in $KUBECONFIG. */
export function findKubeconfigs(explicit: string | undefined): readonly [string, ...string[]] {
  return [findKubeconfig(explicit), ...(explicit ? [] : kubeconfigsFromEnv().slice(1).map(readable))];
}

/** Returns the kubectl command line that reaches the same cluster as `agent` does with these words. */
export function toKubectlCommand(words: readonly string[]): readonly string[] {
  const { value: dataDirectory, rest } = takeFlag(words, "--data-dir");
  const isChosen = takeFlag(words, "--kubeconfig").value ?? (dataDirectory ? undefined : kubeconfigFromEnv());
  if (isChosen) return ["kubectl", ...rest];
  try {
    // kubectl does not look for a node's kubeconfig, and its default may be another cluster.
    const kubeconfig = findKubeconfig(kubeconfigIn(dataDirectory));
    return ["kubectl", `--kubeconfig=${kubeconfig}`, ...rest];
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    return ["kubectl", "--kubeconfig=FILE", ...rest];
  }
}

/** Removes `FLAG VALUE` or `FLAG=VALUE` from the words before `--`. */
function takeFlag(
  words: readonly string[],
  flag: string,
): { readonly value?: string; readonly rest: readonly string[] } {
  const at = words.findIndex((word) => word === "--" || word.split("=")[0] === flag);
  const word = words[at] ?? "--";
  if (word === "--") return { rest: words };
  if (word === flag) return { value: words[at + 1], rest: words.toSpliced(at, 2) };
  return { value: word.slice(flag.length + 1), rest: words.toSpliced(at, 1) };
}

function adviceWithoutKubeconfig(): string {
  if (process.getuid?.() !== 0 && [systemDataDirectory, installedUnitPath].some(existsSync)) {
    return "the cluster on this machine belongs to root; use sudo";
  }
  const directory = defaultDataDirectory();
  if (existsSync(dataPaths(directory).kubeletKubeconfig)) return "run this on a server, or pass --kubeconfig";
  return explainMissingNode(directory) ?? `start a cluster with "${startCommandOf(directory)}", or pass --kubeconfig`;
}

function readable(path: string): string {
  try {
    accessSync(path, constants.R_OK);
    return path;
  } catch (error) {
    const denied = (error as NodeJS.ErrnoException).code === "EACCES";
    const problem = denied
      ? "cannot be read by this user; use sudo, or another kubeconfig"
      : "does not exist; check --kubeconfig and $KUBECONFIG";
    throw new UsageError(`the kubeconfig ${path} ${problem}`, { cause: error });
  }
}
