/** Parses the server address and credentials from a kubeconfig. io.ts reads the files it references. */
import { parseYamlDocuments } from "#api/index.ts";
import { type ClusterExtension, clusterExtensionName } from "#api/kubun/index.ts";
import { isJsonObject } from "#lib/base/index.ts";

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
  readonly impersonation?: Impersonation;
  readonly insecureSkipTlsVerify: boolean;
  readonly tlsServerName?: string;
  /** Present if kubun wrote the entry. `servers` has the URLs of all entries with the same cluster ID. */
  readonly cluster?: ClusterExtension & { readonly servers: readonly string[] };
}

/** The `Impersonate-…` headers that every request must carry. */
export type Impersonation = Readonly<Record<string, string>>;

export class KubeconfigError extends Error {
  override readonly name = "KubeconfigError";
}

/** The kubeconfig is valid, but asks for something that this client cannot do. */
export class UnsupportedKubeconfigError extends KubeconfigError {}

export const kubeconfigEntryKinds = ["cluster", "context", "user"] as const;
export type KubeconfigEntryKind = (typeof kubeconfigEntryKinds)[number];

type Fields = Record<string, unknown>;

/** An entry of `clusters` has its settings in `cluster`, and so on. */
export type KubeconfigEntry = { name: string } & Partial<Record<KubeconfigEntryKind, Fields>>;

export type Kubeconfig = { "current-context"?: string } & Record<`${KubeconfigEntryKind}s`, KubeconfigEntry[]>;

/** Settings from the command line, which take precedence over the file. */
export interface KubeconfigOverrides {
  readonly context?: string;
  readonly impersonatedUser?: string;
  readonly impersonatedGroups?: readonly string[];
}

/** Ignoring one of these fields would send requests as another user, or on another route. */
const unsupportedFields = {
  cluster: { "proxy-url": "a proxy" },
  user: {
    exec: "a credential plugin",
    "auth-provider": "a credential plugin",
    username: "basic authentication",
    password: "basic authentication",
  },
};

/**
 * Reads the settings for a context, by default the current one. Every field that affects identity or routing is either
 * returned or rejected with a KubeconfigError.
 *
 * @see https://kubernetes.io/docs/reference/config-api/kubeconfig.v1/
 */
export function connectionOf(config: Kubeconfig, overrides: KubeconfigOverrides = {}): KubeconfigConnection {
  const contextName = overrides.context || config["current-context"];
  if (!contextName) throw new KubeconfigError("current-context is not set");

  const context = findKubeconfigEntry(config, "context", contextName);
  const clusterName = string(context, "cluster") ?? "";
  const cluster = findSupportedEntry(config, "cluster", clusterName);
  const userName = string(context, "user");
  const user = userName ? findSupportedEntry(config, "user", userName) : {};

  const server = string(cluster, "server");
  if (!server) throw new KubeconfigError(`cluster ${JSON.stringify(clusterName)} has no server`);
  const ca = pemSource(cluster, "certificate-authority");
  const insecureSkipTlsVerify = cluster["insecure-skip-tls-verify"] === true;
  if (ca && insecureSkipTlsVerify)
    throw new KubeconfigError("certificate-authority and insecure-skip-tls-verify contradict each other; remove one");

  // As in client-go, credentials are never sent without TLS.
  const credentials = server.startsWith("http:") ? {} : user;
  return {
    context: contextName,
    server,
    namespace: string(context, "namespace"),
    ca,
    clientCertificate: pemSource(credentials, "client-certificate"),
    clientKey: pemSource(credentials, "client-key"),
    token: string(credentials, "token"),
    tokenFile: string(credentials, "tokenFile"),
    impersonation: impersonationOf(user, overrides),
    insecureSkipTlsVerify,
    tlsServerName: string(cluster, "tls-server-name"),
    cluster: clusterOf(config, cluster),
  };
}

function findSupportedEntry(config: Kubeconfig, kind: "cluster" | "user", name: string): Fields {
  const fields = findKubeconfigEntry(config, kind, name);
  for (const [field, feature] of Object.entries(unsupportedFields[kind])) {
    if (fields[field])
      throw new UnsupportedKubeconfigError(
        `${kind} ${JSON.stringify(name)} needs ${feature} (${field}), which is not supported`,
      );
  }
  return fields;
}

function impersonationOf(user: Fields, overrides: KubeconfigOverrides): Impersonation | undefined {
  const extras = Object.entries(user["as-user-extra"] ?? {});
  const wanted: readonly (readonly [string, unknown])[] = [
    ["User", overrides.impersonatedUser || string(user, "as")],
    ["Uid", string(user, "as-uid")],
    ["Group", overrides.impersonatedGroups ?? user["as-groups"]],
    ...extras.map(([key, values]) => [`Extra-${encodeURIComponent(key)}`, values] as const),
  ];

  const headers: Record<string, string> = {};
  for (const [name, values] of wanted) {
    const [value, ...others] = [values ?? []].flat();
    if (value === undefined) continue;
    // `fetch` joins repeated headers with commas, and does not encode them as UTF-8. Either would change the identity.
    if (others.length > 0 || typeof value !== "string" || !/^[!-~]([ -~]*[!-~])?$/.test(value))
      throw new UnsupportedKubeconfigError(`impersonation supports one ${name.toLowerCase()} value, in ASCII`);
    headers[`Impersonate-${name}`] = value;
  }

  if (Object.keys(headers).length === 0) return undefined;
  if ("Impersonate-User" in headers) return headers;
  throw new KubeconfigError("impersonating a group, UID or extra needs a user; set it with --as");
}

/** Merges the files of $KUBECONFIG. The first file that defines an entry or the current context wins. */
export function mergeKubeconfigs(configs: readonly Kubeconfig[]): Kubeconfig {
  const merged = (kind: KubeconfigEntryKind) =>
    configs
      .flatMap((config) => config[`${kind}s`])
      .filter((entry, index, all) => all.findIndex(({ name }) => name === entry.name) === index);
  return {
    "current-context": configs.map((config) => config["current-context"]).find(Boolean) ?? "",
    clusters: merged("cluster"),
    contexts: merged("context"),
    users: merged("user"),
  };
}

function clusterOf({ clusters }: Kubeconfig, chosen: Fields): KubeconfigConnection["cluster"] {
  const extension = extensionOf(chosen);
  const id = string(extension, "id");
  if (id === undefined) return undefined;
  const servers = clusters
    .flatMap(({ cluster }) => (cluster && extensionOf(cluster)["id"] === id ? (string(cluster, "server") ?? []) : []))
    .filter((server) => URL.parse(server)?.protocol === "https:");
  return { id, servers, floatingServer: string(extension, "floatingServer") };
}

/** Returns kubun's extension of a kubeconfig's cluster, or an empty object. */
export function extensionOf({ extensions }: Fields): Fields {
  const entries = Array.isArray(extensions) ? (extensions as ({ name?: string; extension?: Fields } | null)[]) : [];
  return entries.find((each) => each?.name === clusterExtensionName)?.extension ?? {};
}

/** Returns the whole file, with the fields that kubun does not know. Throws KubeconfigError. */
export function parseKubeconfigDocument(text: string): Kubeconfig {
  let parsed: unknown;
  try {
    [parsed = {}] = parseYamlDocuments(text);
  } catch (error) {
    // A reason with other characters could quote a credential.
    const line = /\bline \d+(: [a-z ]+$)?/.exec((error as Error).message)?.[0] ?? "its start";
    throw new KubeconfigError(`kubeconfig is not valid YAML at ${line}`, { cause: error });
  }
  if (!isJsonObject(parsed)) throw new KubeconfigError("kubeconfig is not a mapping");
  return {
    ...parsed,
    clusters: entriesOf(parsed, "cluster"),
    contexts: entriesOf(parsed, "context"),
    users: entriesOf(parsed, "user"),
  };
}

function entriesOf(document: Fields, kind: KubeconfigEntryKind): KubeconfigEntry[] {
  const entries = document[`${kind}s`] ?? [];
  const isEntry = (entry: unknown): entry is KubeconfigEntry => isJsonObject(entry) && isJsonObject(entry[kind] ?? {});
  if (!Array.isArray(entries) || !entries.every(isEntry))
    throw new KubeconfigError(`${kind}s is not a list of ${kind}s`);
  if (new Set(entries.map(({ name }) => name)).size < entries.length)
    throw new KubeconfigError(`two ${kind}s have the same name; rename one`);
  return entries;
}

/** Returns the settings of a cluster, context or user. Throws a KubeconfigError if it does not exist. */
export function findKubeconfigEntry(config: Kubeconfig, kind: KubeconfigEntryKind, name: string): Fields {
  const entry = config[`${kind}s`].find((each) => each.name === name);
  if (!entry) throw new KubeconfigError(`${kind} ${JSON.stringify(name)} does not exist`);
  return entry[kind] ?? {};
}

function string(fields: Fields, name: string): string | undefined {
  const value = fields[name] ?? "";
  if (typeof value !== "string") throw new KubeconfigError(`${name} is not a string; put its value in quotes`);
  return value || undefined;
}

function pemSource(fields: Fields, name: string): PemSource | undefined {
  const data = string(fields, `${name}-data`);
  const path = string(fields, name);
  if (data && path) throw new KubeconfigError(`both ${name} and ${name}-data are set; remove one`);
  if (data) return { type: "inline", pem: decodeBase64(data, name) };
  return path ? { type: "file", path } : undefined;
}

function decodeBase64(data: string, name: string): string {
  try {
    return new TextDecoder().decode(Uint8Array.fromBase64(data.replace(/\s/g, "")));
  } catch (error) {
    throw new KubeconfigError(`${name}-data is not base64`, { cause: error });
  }
}
