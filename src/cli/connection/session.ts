/** The connection of a command to the cluster: kubeconfig, client and namespace. */
import { accessSync, constants, existsSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import {
  type Client,
  createClient,
  type HttpsTransportOptions,
  loadKubeconfig,
  type Transport,
} from "#api/client/index.ts";
import { dataPaths, defaultDataDirectory, userAgent } from "#app/index.ts";
import { readJson } from "#lib/base/index.ts";
import { UsageError } from "../errors.ts";
import type { Io } from "../terminal/io.ts";
import { withProgress } from "../terminal/progress.ts";
import { explainFailure, explainRefusal } from "./connection-errors.ts";
import { type Catalogue, discover } from "./discovery.ts";
import { listedKubeconfig, onlyRunningNode } from "./local-node.ts";

export interface ConnectionOptions {
  readonly kubeconfig?: string;
  readonly context?: string;
  readonly namespace?: string;
}

export interface Session {
  readonly client: Client;
  readonly namespace: string;
  /** The form is `https://host:port`. */
  readonly server: string;
  readonly kubeconfig: string;
  readonly credentials: HttpsTransportOptions;
  /** Returns the resources of the server. They are read once, and again after `forgetCatalogue`. */
  catalogue(): Promise<Catalogue>;
  forgetCatalogue(): void;
}

/** All requests of the session end when `io.signal` aborts. */
export async function openSession(io: Io, options: ConnectionOptions): Promise<Session> {
  const kubeconfig = findKubeconfig(options.kubeconfig);
  const loaded = await loadKubeconfig(kubeconfig, options.context ? { context: options.context } : {});
  const { connection, credentials } = loaded;
  const { server } = connection;
  if (!/^https?:\/\//.test(server) || !URL.canParse(server)) {
    throw new UsageError(
      `the server in ${kubeconfig} is ${JSON.stringify(server)}; write a URL such as https://host:6443`,
    );
  }
  const endpoint = { server, kubeconfig, credentials };
  const transport: Transport = async (request) => {
    const signal = AbortSignal.any([request.signal, io.signal]);
    const send = () => loaded.transport(new Request(request, { signal }));
    const response = await withProgress(io, `waiting for ${server}`, send).catch((error: unknown) => {
      throw signal.aborted ? error : explainFailure(error, endpoint);
    });
    if (response.status === 401 || (response.status === 403 && (await isAnonymous(response)))) {
      throw explainRefusal(endpoint);
    }
    return response;
  };
  const client = createClient({ transport, baseUrl: server, userAgent });
  let catalogue: Promise<Catalogue> | undefined;
  return {
    client,
    server,
    kubeconfig,
    credentials,
    namespace: options.namespace ?? connection.namespace ?? "default",
    catalogue: () => (catalogue ??= withProgress(io, `asking ${server}`, () => discover(client))),
    forgetCatalogue: () => (catalogue = undefined),
  };
}

/** Sends one request to an API of kubun that has no Kubernetes resource, such as `/kubun/v1/members`. */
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

/** A request without accepted credentials is served as the user `system:anonymous`, which has almost no permissions. */
async function isAnonymous(response: Response): Promise<boolean> {
  return (await response.clone().text()).includes('User \\"system:anonymous\\"');
}

const rootDataDirectory = "/var/lib/kubun";

/**
 * Tries --kubeconfig, the first existing file of $KUBECONFIG, the admin kubeconfig in the default data directory,
 * ~/.kube/config, and the admin kubeconfig of the only node that runs on this machine.
 */
export function findKubeconfig(explicit: string | undefined): string {
  const chosen = explicit || listedKubeconfig();
  if (chosen) return readable(chosen);
  const candidates = [dataPaths(defaultDataDirectory()).kubeconfig, join(homedir(), ".kube", "config")];
  const found = candidates.find((path) => existsSync(path));
  if (found) return readable(found);
  const running = onlyRunningNode();
  if (running && existsSync(dataPaths(running).kubeconfig)) return readable(dataPaths(running).kubeconfig);
  const belongsToRoot = defaultDataDirectory() !== rootDataDirectory && existsSync(rootDataDirectory);
  const hint = belongsToRoot
    ? `the cluster in ${rootDataDirectory} belongs to root; use sudo`
    : `start a cluster with "agent up", or pass --kubeconfig`;
  throw new UsageError(`no kubeconfig: neither ${candidates.join(" nor ")} exists; ${hint}`);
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
