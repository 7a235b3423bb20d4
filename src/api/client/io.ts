/** HTTPS through Bun's fetch, and kubeconfig files. */
import { readFile } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { proxyOptionFor } from "#lib/base/io.ts";
import { type ClientOptions, createClient } from "./client.ts";
import { KubeconfigError, parseKubeconfig, type KubeconfigConnection, type PemSource } from "./kubeconfig.ts";
import type { Client, Transport } from "./types.ts";

export interface HttpsTransportOptions {
  /** CA certificates in PEM. Defaults to the system trust store. */
  readonly ca?: string;
  /** `cert` and `key` are the client certificate (or its chain) and its key, in PEM. */
  readonly cert?: string;
  readonly key?: string;
  readonly token?: string;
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
  return (request) => {
    if (options.token && !request.headers.has("Authorization")) {
      request.headers.set("Authorization", `Bearer ${options.token}`);
    }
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

/** Reads a kubeconfig and the files it references. */
export async function loadKubeconfig(
  path: string,
  options: { readonly context?: string } = {},
): Promise<LoadedKubeconfig> {
  const directory = dirname(resolve(path));
  const connection = await readKubeconfig(path, options);
  const pem = (source: PemSource | undefined) =>
    source?.type === "file" ? read(resolve(directory, source.path)) : Promise.resolve(source?.pem);
  const [ca, cert, key, fileToken] = await Promise.all([
    pem(connection.ca),
    pem(connection.clientCertificate),
    pem(connection.clientKey),
    connection.tokenFile && !connection.token ? read(resolve(directory, connection.tokenFile)) : undefined,
  ]);
  const token = connection.token ?? fileToken?.trim();
  const { tlsServerName: serverName, insecureSkipTlsVerify } = connection;
  const credentials = { ca, cert, key, token, serverName, insecureSkipTlsVerify };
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
    return await readFile(path, "utf8");
  } catch (error) {
    throw new KubeconfigError(`cannot read ${path}`, { cause: error });
  }
}

/** Adds the path to errors, because a command may have picked the file from several candidates. */
async function readKubeconfig(path: string, options: { readonly context?: string }): Promise<KubeconfigConnection> {
  const text = await read(path);
  try {
    return parseKubeconfig(text, options);
  } catch (error) {
    if (!(error instanceof KubeconfigError)) throw error;
    throw new KubeconfigError(`${error.message} (${path})`, { cause: error });
  }
}
