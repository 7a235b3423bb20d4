import { existsSync } from "node:fs";
import { dataPaths } from "#app/index.ts";
import {
  findDataDirectory,
  findKubeconfig,
  kubeconfigDataDirectory,
  kubeconfigFromEnv,
} from "#cli/connection/index.ts";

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
