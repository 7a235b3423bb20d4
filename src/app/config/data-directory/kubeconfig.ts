import { createPrivateKey } from "node:crypto";
import { existsSync, lstatSync, readFileSync } from "node:fs";
import { dirname } from "node:path";
import {
  extensionOf,
  type Kubeconfig,
  type KubeconfigEntry,
  KubeconfigError,
  mergeKubeconfigs,
  parseKubeconfigDocument,
} from "#api/client/index.ts";
import { dumpYaml } from "#api/index.ts";
import { type ApiEndpoints, type ClusterExtension, clusterExtensionName } from "#api/kubun/index.ts";
import { joinHostPort } from "#lib/base/index.ts";
import { makeDirectorySync, replaceFileSync } from "#lib/base/io.ts";
import { isPkiFileValid, type KeyPair } from "#lib/pki/index.ts";
import { ConfigError } from "../config-error.ts";
import type { NodeFile, NodeFileCluster } from "./node-file.ts";

export interface KubeconfigOptions {
  readonly server: string;
  /** PEM, as is `client`. */
  readonly ca: string;
  readonly client: KeyPair;
  readonly user: string;
  /** Name of both the cluster and the context. */
  readonly context: string;
  /** The default namespace of all contexts. */
  readonly namespace?: string | undefined;
  /** Each gets a context named `<context>-<name>`, because kubectl does not fail over between servers. */
  readonly others?: readonly AlternateServer[];
  /** Lets kubun's commands fail over between the servers. */
  readonly extension?: ClusterExtension;
}

export interface AlternateServer {
  readonly name: string;
  readonly server: string;
}

export function formatKubeconfig(options: KubeconfigOptions): string {
  const base64 = (text: string) => Buffer.from(text).toString("base64");
  const { context, user, namespace, server, others = [], extension } = options;
  const { floatingServer = server } = extension ?? {};
  const floating = floatingServer === server ? [] : [{ name: "floating", server: floatingServer }];
  // kubectl rejects duplicate context names, and a server's name can also be a `--tls-san`.
  const byName = new Map([...floating, ...others].map((each) => [`${context}-${each.name}`, each.server]));
  const servers = [{ name: context, server }, ...Array.from(byName, ([name, url]) => ({ name, server: url }))];
  return dumpYaml({
    apiVersion: "v1",
    kind: "Config",
    clusters: servers.map((each) => ({
      name: each.name,
      cluster: {
        server: each.server,
        "certificate-authority-data": base64(options.ca),
        ...(extension && { extensions: [{ name: clusterExtensionName, extension: { ...extension } }] }),
      },
    })),
    users: [
      {
        name: user,
        user: {
          "client-certificate-data": base64(options.client.certificate),
          "client-key-data": base64(sec1(options.client.key)),
        },
      },
    ],
    contexts: servers.map(({ name }) => ({ name, context: { cluster: name, user, ...(namespace && { namespace }) } })),
    "current-context": context,
  });
}

export interface UserKubeconfigOptions extends Pick<KubeconfigOptions, "ca" | "client" | "user" | "namespace"> {
  readonly endpoints: ApiEndpoints;
  /** Defaults to the floating address, or else the first endpoint. */
  readonly server?: string | undefined;
}

/** Formats a kubeconfig for use outside the nodes. */
export function formatUserKubeconfig({ endpoints: { servers, extension }, ...options }: UserKubeconfigOptions): string {
  const first = servers[0]!.server;
  const server = options.server ?? extension.floatingServer ?? first;
  return formatKubeconfig({
    ...options,
    server,
    others: servers.slice(server === first ? 1 : 0),
    extension,
    context: "kubun",
  });
}

/** Ends the name of a pending certificate whose kubeconfig has a URL that the user chose, such as a load balancer's. */
export const customServerSuffix = ".custom-server.crt";

export function apiEndpointsOf({ nodeName, server, publicHosts = [], apiPort, cluster }: NodeFile): ApiEndpoints {
  const [best, ...further] = publicHosts.map((host) => ({ name: host, server: serverUrl(host, apiPort) }));
  const others = cluster.servers
    .filter(({ name }) => name !== nodeName)
    .map(({ name, address, port, externalAddresses }) => ({
      name,
      server: serverUrl(externalAddresses?.[0] ?? address, port),
    }));
  return {
    servers: [{ name: nodeName, server: best?.server ?? server }, ...further, ...others],
    extension: clusterExtensionOf(cluster),
  };
}

export const serverUrl = (host: string, port: number): string => `https://${joinHostPort(host, port)}`;

export const clusterExtensionOf = ({ clusterId, apiAddress }: NodeFileCluster): ClusterExtension => ({
  id: clusterId,
  ...(apiAddress && { floatingServer: serverUrl(apiAddress.address, apiAddress.port) }),
});

/** Converts the key to SEC 1 (`BEGIN EC PRIVATE KEY`), because some Java clients cannot read EC keys in PKCS #8. */
function sec1(key: string): string {
  return createPrivateKey(key).export({ type: "sec1", format: "pem" }).toString();
}

/**
 * Returns `text` with the changes that the user made to the kubeconfig at `path`, such as a namespace or another current
 * context. Reverting them would send the user's next command somewhere else. A file that is damaged, describes another
 * cluster or belongs to another user is disregarded.
 */
export function withUserEdits(path: string, text: string, clusterId: string): string {
  const stat = existsSync(path) ? lstatSync(path) : undefined;
  if (!stat?.isFile() || stat.uid !== process.getuid?.()) return text;
  const present = readFileSync(path, "utf8");
  if (present === text) return text;
  try {
    const generated = parseKubeconfigDocument(text);
    const edited = parseKubeconfigDocument(present);
    const id = present.includes(clusterId) ? clusterId : formerIdOf(generated, edited);
    return id === undefined ? text : dumpYaml(mergeUserEdits(generated, edited, id));
  } catch (error) {
    if (error instanceof KubeconfigError) return text;
    throw error;
  }
}

/** A recovery gives the cluster a new ID, but keeps its CA. */
function formerIdOf({ clusters: [own] }: Kubeconfig, edited: Kubeconfig): string | undefined {
  const caOf = (entry: KubeconfigEntry | undefined) => entry?.cluster?.["certificate-authority-data"];
  const former = edited.clusters.find((each) => each.name === own?.name && caOf(own) && caOf(each) === caOf(own));
  const id = extensionOf(former?.cluster ?? {})["id"];
  return typeof id === "string" ? id : undefined;
}

/** The node owns its cluster's addresses and the administrator's certificate. Everything else belongs to the user. */
function mergeUserEdits(generated: Kubeconfig, edited: Kubeconfig, clusterId: string): Kubeconfig {
  const find = (entries: readonly KubeconfigEntry[], name: unknown) => entries.find((entry) => entry.name === name);
  // The name comes last, so an entry that was truncated has none.
  const foreignClusters = edited.clusters.filter((entry) => entry.name && !JSON.stringify(entry).includes(clusterId));
  const merged = mergeKubeconfigs([generated, { ...edited, clusters: foreignClusters }]);

  const users = merged.users.map(({ name, user }) => ({ name, user: { ...find(edited.users, name)?.user, ...user } }));
  const usable = edited.contexts
    .filter(({ context }) => find(merged.clusters, context?.["cluster"]))
    // The node's own commands depend on its own contexts, so a broken one is repaired.
    .filter(({ name, context }) => find(users, context?.["user"]) ?? !find(generated.contexts, name));
  const contexts = merged.contexts.flatMap(({ name }) => find(usable, name) ?? find(generated.contexts, name) ?? []);
  const current = find(contexts, edited["current-context"])?.name ?? generated["current-context"];
  return { ...generated, clusters: merged.clusters, users, contexts, "current-context": current };
}

/** Atomically replaces the file if its content differs. Only the owner can read it. */
export function writeKubeconfig(path: string, text: string): void {
  try {
    if (existsSync(path) && readFileSync(path, "utf8") === text) return;
    makeDirectorySync(dirname(path), 0o777);
    replaceFileSync(path, text);
  } catch (error) {
    throw new ConfigError(`failed to write the kubeconfig: ${(error as Error).message}; see --write-kubeconfig`, {
      cause: error,
    });
  }
}

/** Reports whether the file exists, but cannot be parsed or has unusable credentials for `user`. */
export function isKubeconfigDamaged(path: string, user: string): boolean {
  if (!existsSync(path)) return false;
  try {
    const found = parseKubeconfigDocument(readFileSync(path, "utf8")).users.find(({ name }) => name === user)?.user;
    const isValid = (name: string, data: unknown) => typeof data !== "string" || isPkiFileValid(name, atob(data));
    return !found || !isValid(".crt", found["client-certificate-data"]) || !isValid(".key", found["client-key-data"]);
  } catch {
    return true;
  }
}
