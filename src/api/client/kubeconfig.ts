/** Parses the server address and credentials from a kubeconfig. io.ts reads the files it references. */
import { parseYamlDocuments } from "#api/index.ts";
import { type ClusterExtension, clusterExtensionName } from "#api/kubun/index.ts";

/** A certificate or key: either inline (decoded to PEM) or in a separate file. */
export type PemSource =
  { readonly type: "inline"; readonly pem: string } | { readonly type: "file"; readonly path: string };

export interface KubeconfigConnection {
  readonly context: string;
  readonly server: string;
  readonly namespace?: string;
  readonly ca?: PemSource;
  readonly clientCertificate?: PemSource;
  readonly clientKey?: PemSource;
  readonly token?: string;
  readonly tokenFile?: string;
  readonly insecureSkipTlsVerify: boolean;
  readonly tlsServerName?: string;
  /** Present if kubun wrote the entry. `servers` has the URLs of all entries with the same cluster ID. */
  readonly cluster?: ClusterExtension & { readonly servers: readonly string[] };
}

export class KubeconfigError extends Error {
  override readonly name = "KubeconfigError";
}

interface Named<K extends string, V> {
  name?: string;
  context?: K extends "context" ? V : never;
  cluster?: K extends "cluster" ? V : never;
  user?: K extends "user" ? V : never;
}
type Fields = Record<string, unknown>;
interface Kubeconfig {
  "current-context"?: string;
  contexts?: Named<"context", Fields>[];
  clusters?: Named<"cluster", Fields>[];
  users?: Named<"user", Fields>[];
}

/**
 * Reads the settings for `context`, which defaults to the current context. Paths are returned as written, relative to
 * the kubeconfig's directory.
 */
export function parseKubeconfig(text: string, options: { readonly context?: string } = {}): KubeconfigConnection {
  const config = parseKubeconfigDocument(text);
  const contextName = options.context ?? config["current-context"] ?? "";
  if (contextName === "") throw new KubeconfigError("current-context is not set");
  const context = find(config.contexts, "context", contextName);
  const clusterName = string(context, "cluster") ?? "";
  const cluster = find(config.clusters, "cluster", clusterName);
  const userName = string(context, "user");
  const user = userName ? find(config.users, "user", userName) : {};
  const server = string(cluster, "server");
  if (!server) throw new KubeconfigError(`cluster ${JSON.stringify(clusterName)} has no server`);
  if (user["exec"] || user["auth-provider"]) {
    throw new KubeconfigError(`user ${JSON.stringify(userName)} needs a credential plugin, which is not supported`);
  }
  return {
    context: contextName,
    server,
    namespace: string(context, "namespace"),
    ca: pemSource(cluster, "certificate-authority"),
    clientCertificate: pemSource(user, "client-certificate"),
    clientKey: pemSource(user, "client-key"),
    token: string(user, "token"),
    tokenFile: string(user, "tokenFile"),
    insecureSkipTlsVerify: cluster["insecure-skip-tls-verify"] === true,
    tlsServerName: string(cluster, "tls-server-name"),
    cluster: clusterOf(config, cluster),
  };
}

function clusterOf({ clusters = [] }: Kubeconfig, chosen: Fields): KubeconfigConnection["cluster"] {
  const extension = extensionOf(chosen);
  const id = string(extension, "id");
  if (id === undefined) return undefined;
  const servers = clusters
    .flatMap(({ cluster }) => (cluster && extensionOf(cluster)["id"] === id ? (string(cluster, "server") ?? []) : []))
    .filter((server) => URL.parse(server)?.protocol === "https:");
  return { id, servers, floatingServer: string(extension, "floatingServer") };
}

function extensionOf({ extensions }: Fields): Fields {
  const entries = Array.isArray(extensions) ? (extensions as ({ name?: string; extension?: Fields } | null)[]) : [];
  return entries.find((each) => each?.name === clusterExtensionName)?.extension ?? {};
}

/** Returns the whole file, with the fields that kubun does not know. Throws KubeconfigError. */
export function parseKubeconfigDocument(text: string): Kubeconfig {
  let parsed: unknown;
  try {
    [parsed] = parseYamlDocuments(text);
  } catch (error) {
    throw new KubeconfigError("kubeconfig is not valid YAML", { cause: error });
  }
  if (typeof parsed !== "object" || parsed === null || Array.isArray(parsed)) {
    throw new KubeconfigError("kubeconfig is empty or not a mapping");
  }
  return parsed as Kubeconfig;
}

function find<K extends "context" | "cluster" | "user">(
  entries: Named<K, Fields>[] | undefined,
  kind: K,
  name: string,
): Fields {
  const entry = entries?.find((each) => each.name === name);
  if (!entry) throw new KubeconfigError(`${kind} ${JSON.stringify(name)} does not exist`);
  return (entry[kind] as Fields | undefined) ?? {};
}

function string(fields: Fields, name: string): string | undefined {
  const value = fields[name];
  return typeof value === "string" && value !== "" ? value : undefined;
}

/** `<name>-data` (base64) has precedence over the file `<name>`, as in client-go. */
function pemSource(fields: Fields, name: string): PemSource | undefined {
  const data = string(fields, `${name}-data`);
  if (data) return { type: "inline", pem: decodeBase64(data, name) };
  const path = string(fields, name);
  return path ? { type: "file", path } : undefined;
}

function decodeBase64(data: string, name: string): string {
  try {
    return new TextDecoder().decode(Uint8Array.from(atob(data.replace(/\s/g, "")), (each) => each.charCodeAt(0)));
  } catch (error) {
    throw new KubeconfigError(`${name}-data is not base64`, { cause: error });
  }
}
