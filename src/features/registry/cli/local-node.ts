import { existsSync } from "node:fs";
import { dataPaths } from "#app/index.ts";
import {
  findDataDirectory,
  findKubeconfig,
  kubeconfigDataDirectory,
  kubeconfigFromEnv,
  openSession,
  type Session,
} from "#cli/connection/index.ts";
import type { Io } from "#cli/index.ts";

type Options = Partial<Record<"dataDir" | "context" | "kubeconfig" | "namespace", string | undefined>>;

/** Returns true to use the local node directly: a worker has no kubeconfig, and on a server no upload is needed. */
export function isForLocalNode(options: Options): boolean {
  if (options.namespace !== undefined) return false;
  if (options.dataDir !== undefined) return true;
  if (options.context !== undefined) return false;
  const isChosen = options.kubeconfig !== undefined || kubeconfigFromEnv() !== undefined;
  if (isChosen) return kubeconfigDataDirectory(findKubeconfig(options.kubeconfig)) !== undefined;
  return existsSync(dataPaths(findDataDirectory(options)).node);
}

/** Connects to the local node's own cluster, whichever cluster the user's kubeconfig selects. */
export async function openLocalSession(io: Io, options: Options): Promise<Session> {
  const { kubeconfig } = dataPaths(findDataDirectory(options));
  if (!existsSync(kubeconfig)) throw new Error("this node is not a server");
  return openSession(io, { kubeconfig });
}
