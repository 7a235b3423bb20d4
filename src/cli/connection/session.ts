/** A command's session with the cluster: kubeconfig, client and namespace. */
import { type Client, createClient, type Transport } from "#api/client/index.ts";
import { parseWarningHeader } from "#api/index.ts";
import { readJson } from "#lib/base/index.ts";
import type { Io } from "../terminal/io.ts";
import { printWarning, withProgress } from "../terminal/progress.ts";
import type { Connection, ConnectionOptions } from "./connection.ts";
import { type RestMapper, discover } from "./discovery.ts";

export type { ConnectionOptions };

export interface Session extends Pick<Connection, "server" | "kubeconfig" | "credentials" | "openSocket" | "upstream"> {
  readonly client: Client;
  readonly namespace: string;
  /** Whether the namespace comes from the command line. */
  readonly isNamespaceExplicit?: boolean;
  /** Returns the server's resources, cached until `forgetCatalogue` is called. */
  catalogue(): Promise<RestMapper>;
  forgetCatalogue(): void;
}

/**
 * Connects using the command's connection flags. All requests are aborted when `io.signal` aborts, and the server's
 * warnings are printed to standard error.
 *
 * @example
 * ```ts
 * const { client, namespace } = await openSession(io, options);
 * const { items } = await client.list(resourceReferences.pods, { namespace });
 * ```
 */
export async function openSession(io: Io, options: ConnectionOptions): Promise<Session> {
  const connection = await io.connect(options);
  const { server, kubeconfig, credentials, openSocket, upstream, userAgent } = connection;
  const warn = createWarningPrinter(io);
  const transport: Transport = async (request) => {
    const signal = AbortSignal.any([request.signal, io.signal]);
    const response = await withProgress(io, `waiting for ${upstream?.current ?? server}`, () =>
      connection.transport(new Request(request, { signal })),
    );
    parseWarningHeader(response.headers.get("warning")).forEach(warn);
    return response;
  };
  const client = createClient({ transport, baseUrl: server, userAgent });
  let catalogue: Promise<RestMapper> | undefined;
  return {
    client,
    server,
    kubeconfig,
    credentials,
    openSocket,
    upstream,
    namespace: options.namespace || connection.namespace || "default",
    isNamespaceExplicit: Boolean(options.namespace),
    catalogue: () => (catalogue ??= withProgress(io, `querying ${server}`, () => discover(client))),
    forgetCatalogue: () => (catalogue = undefined),
  };
}

const rememberedWarningsMax = 1000;

/** Returns a function that prints each distinct warning once. */
function createWarningPrinter(io: Io): (text: string) => void {
  const printed = new Set<string>();
  return (text) => {
    if (printed.has(text)) return;
    if (printed.size < rememberedWarningsMax) printed.add(text);
    printWarning(io, text);
  };
}

/** Sends one request to a kubun endpoint that is not a Kubernetes resource, such as `/kubun/v1/members`. */
export async function requestJson<T>(
  io: Io,
  options: ConnectionOptions,
  method: string,
  path: string,
  body?: unknown,
): Promise<T> {
  const { client } = await openSession(io, options);
  const response = await client.raw(path, { method, ...(body === undefined ? {} : { body: JSON.stringify(body) }) });
  return (await readJson(response)) as T;
}
