/** HTTPS through Bun's fetch, and kubeconfig files. */
import { dirname, resolve } from "node:path";
import { TextError } from "#lib/base/index.ts";
import { proxyOptionFor, readUserText } from "#lib/base/io.ts";
import { type ClientOptions, createClient } from "./client.ts";
import {
  connectionOf,
  type Impersonation,
  type Kubeconfig,
  KubeconfigError,
  type KubeconfigOverrides,
  mergeKubeconfigs,
  parseKubeconfigDocument,
  type KubeconfigConnection,
  type PemSource,
} from "./kubeconfig.ts";
import type { Client, Transport } from "./types.ts";

export interface HttpsTransportOptions {
  /** CA certificates in PEM. Defaults to the system trust store. */
  readonly ca?: string;
  /** `cert` and `key` are the client certificate (or its chain) and its key, in PEM. */
  readonly cert?: string;
  readonly key?: string;
  readonly token?: string;
  readonly impersonation?: Impersonation;
  readonly serverName?: string;
  readonly insecureSkipTlsVerify?: boolean;
}

/**
 * Returns a transport that adds the credentials. The server address comes from each request's URL (`createClient({
 * baseUrl })`).
 *
 * Bun repeats a PUT or DELETE if a reused connection closes before the response. `sendsWritesOnce` prevents that, at
 * the cost of a new connection for each of them.
 */
export function createHttpsTransport(options: HttpsTransportOptions, { sendsWritesOnce = false } = {}): Transport {
  const tls = {
    ...(options.ca ? { ca: options.ca } : {}),
    ...(options.cert ? { cert: options.cert } : {}),
    ...(options.key ? { key: options.key } : {}),
    ...(options.serverName ? { serverName: options.serverName } : {}),
    ...(options.insecureSkipTlsVerify ? { rejectUnauthorized: false } : {}),
  };
  const impersonation = Object.entries(options.impersonation ?? {});
  return (request) => {
    if (options.token && !request.headers.has("Authorization")) {
      request.headers.set("Authorization", `Bearer ${options.token}`);
    }
    for (const [name, value] of impersonation) request.headers.set(name, value);
    // A watch can be idle for minutes, and Bun's default five-minute timeout would abort it.
    return fetch(request, {
      ...proxyOptionFor(request.url),
      ...(sendsWritesOnce && ["PUT", "DELETE"].includes(request.method) && { keepalive: false }),
      tls,
      timeout: false,
      signal: request.signal,
    } as BunFetchRequestInit);
  };
}

/** Creates a transport for an API server on this machine that listens on a Unix socket. */
export function createSocketTransport({ path, token }: { readonly path: string; readonly token: string }): Transport {
  return (request) => {
    request.headers.set("Authorization", `Bearer ${token}`);
    // Compression costs more than it saves on one machine.
    request.headers.set("Accept-Encoding", "identity");
    return fetch(request, { unix: path, timeout: false, signal: request.signal } as BunFetchRequestInit);
  };
}

/** Creates a client for an API server in this process. */
export function createLocalClient(options: Pick<ClientOptions, "transport" | "userAgent" | "metrics">): Client {
  return createClient({ ...options, batches: (callback) => void setImmediate(callback) });
}

export interface LoadedKubeconfig {
  readonly connection: KubeconfigConnection;
  readonly transport: Transport;
  /** WebSockets need the credentials, because they do not use the transport. */
  readonly credentials: HttpsTransportOptions;
}

/** Reads a kubeconfig, or merges several, and reads the files that the selected context references. */
export async function loadKubeconfig(
  path: string | readonly string[],
  overrides: KubeconfigOverrides = {},
): Promise<LoadedKubeconfig> {
  const paths = [path].flat();
  const configs = await Promise.all(paths.map(async (each) => withAbsolutePaths(await readKubeconfig(each), each)));
  const connection = withSource(paths.join(", "), () => connectionOf(mergeKubeconfigs(configs), overrides));

  const pem = (source: PemSource | undefined) =>
    source?.type === "file" ? read(source.path) : Promise.resolve(source?.pem);
  const [ca, cert, key, fileToken] = await Promise.all([
    pem(connection.ca),
    pem(connection.clientCertificate),
    pem(connection.clientKey),
    connection.tokenFile ? read(connection.tokenFile) : undefined,
  ]);
  const token = fileToken?.trim() || connection.token;
  const { tlsServerName: serverName, insecureSkipTlsVerify, impersonation } = connection;
  const credentials = { ca, cert, key, token, impersonation, serverName, insecureSkipTlsVerify };
  return { connection, transport: createHttpsTransport(credentials), credentials };
}

export async function createClientFromKubeconfig(
  path: string,
  options: { readonly context?: string; readonly userAgent: string },
): Promise<Client> {
  const { connection, transport } = await loadKubeconfig(path, options);
  return createClient({ transport, baseUrl: connection.server, userAgent: options.userAgent });
}

async function read(path: string): Promise<string> {
  try {
    return readUserText(path);
  } catch (error) {
    throw new KubeconfigError(error instanceof TextError ? error.message : `cannot read ${path}`, { cause: error });
  }
}

export async function readKubeconfig(path: string): Promise<Kubeconfig> {
  const text = await read(path);
  return withSource(path, () => parseKubeconfigDocument(text));
}

/** Resolves the file references of the kubeconfig at `path`, which are relative to its directory. */
export function withAbsolutePaths(config: Kubeconfig, path: string): Kubeconfig {
  const copy = structuredClone(config);
  for (const entry of [...copy.clusters, ...copy.users]) {
    const fields = entry.cluster ?? entry.user ?? {};
    for (const name of ["certificate-authority", "client-certificate", "client-key", "tokenFile"]) {
      const file = fields[name];
      if (file && typeof file === "string") fields[name] = resolve(dirname(path), file);
    }
  }
  return copy;
}

/** Adds the source to errors, because a command may have picked the file from several candidates. */
function withSource<T>(source: string, parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    if (error instanceof KubeconfigError) error.message += ` (${source})`;
    throw error;
  }
}
