import { existsSync } from "node:fs";
import { callAdminSocket, dataPaths } from "#app/index.ts";
import { adminTargetOf, unwrapImageResult, suggestDeploy, withLocalFile } from "#cli/commands/index.ts";
import {
  findDataDirectory,
  findKubeconfig,
  kubeconfigFromEnv,
  openSession,
  kubeconfigDataDirectory,
} from "#cli/connection/index.ts";
import { dataDirFlag, defineCommand, type Io, kubeconfigFlags, type OptionsOf, withProgress } from "#cli/index.ts";
import { formatBytes } from "#lib/base/index.ts";
import { uploadImageArchive } from "./send-archive.ts";

const syntax = defineCommand("load <archive>", "load a docker save archive or an OCI layout")
  .with(dataDirFlag)
  .with(kubeconfigFlags)
  .examples("agent image load web.tar", "docker save web:1 | agent image load - --kubeconfig prod.yaml");

type Options = OptionsOf<typeof syntax>;

export const imageLoadCommand = syntax.runs(loadImage);

async function loadImage(io: Io, archive: string, options: Options): Promise<void> {
  if (!isForLocalNode(options)) {
    const session = await openSession(io, options);
    const { names, sentBytes } = await withLocalFile(archive, (path) => uploadImageArchive(io, session, path));
    io.out(names.map((name) => `loaded ${name}\n`).join(""));
    return io.error(`${formatBytes(sentBytes)} were sent; the cluster already had the rest.\n`);
  }
  const loaded = await withProgress(io, `loading ${archive}`, () =>
    withLocalFile(archive, (path) => callAdminSocket(adminTargetOf(options), "loadImages", { path })),
  );
  const names = unwrapImageResult(io, loaded);
  io.out(names.map((name) => `loaded ${name}\n`).join(""));
  await suggestDeploy(io, names[0], options);
}

/**
 * Returns true to load directly into the local node: a worker has no kubeconfig, and on a server no upload is needed.
 */
function isForLocalNode(options: Options): boolean {
  if (options.dataDir !== undefined) return true;
  if (options.context !== undefined) return false;
  const isChosen = options.kubeconfig !== undefined || kubeconfigFromEnv() !== undefined;
  if (isChosen) return kubeconfigDataDirectory(findKubeconfig(options.kubeconfig)) !== undefined;
  return existsSync(dataPaths(findDataDirectory(options)).node);
}
