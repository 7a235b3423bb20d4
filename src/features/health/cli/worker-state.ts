/** A worker's view of its connectivity to the servers. Needs no admin kubeconfig. */
import { existsSync } from "node:fs";
import { callAdminSocket, type NodeFile, probePort, type WorkerConnection } from "#app/index.ts";
import { findKubeconfig, kubeconfigFromEnv } from "#cli/connection/index.ts";
import { errorMessage, joinHostPort } from "#lib/base/index.ts";

export interface ServerStatusRow {
  readonly name: string;
  readonly address: string;
  /** Absent if the server accepts connections. */
  readonly problem?: string;
}

/**
 * Reports whether the user specified a kubeconfig or one exists in a default location. `implied` is the path that
 * `--data-dir` implies.
 */
export function hasKubeconfig(of: {
  readonly chosen: string | undefined;
  readonly implied: string | undefined;
}): boolean {
  if (of.chosen !== undefined) return true;
  if (of.implied !== undefined) return existsSync(of.implied);
  if (kubeconfigFromEnv() !== undefined) return existsSync(kubeconfigFromEnv()!);
  try {
    return findKubeconfig(undefined) !== "";
  } catch {
    return false;
  }
}

const portProblems = { accepted: undefined, refused: "refuses connections", none: "does not answer" } as const;

/** Probes the servers' ports even if the agent is down. */
export async function readWorkerState(
  dataDirectory: string,
  { cluster }: NodeFile,
): Promise<{ readonly servers: readonly ServerStatusRow[]; readonly connection: WorkerConnection }> {
  const lines = cluster.servers.map(async ({ name, address, port }) => {
    const problem = portProblems[await probePort({ address, port })];
    return { name, address: joinHostPort(address, port), ...(problem && { problem }) };
  });
  const asked = callAdminSocket({ dataDirectory, signal: AbortSignal.timeout(10_000) }, "workerConnection");
  const [servers, connection] = await Promise.all([
    Promise.all(lines),
    asked.catch((error: unknown) => ({ problem: errorMessage(error) })),
  ]);
  return { servers, connection };
}
