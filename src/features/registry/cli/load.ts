import { existsSync } from "node:fs";
import { askAgent, dataPaths } from "#app/index.ts";
import { agentOf, resultOf, suggestDeploy, withFile } from "#cli/commands/index.ts";
import { findDataDirectory, findKubeconfig, listedKubeconfig, openSession, writerOf } from "#cli/connection/index.ts";
import { dataDirFlag, defineCommand, type Io, kubeconfigFlags, type OptionsOf, withProgress } from "#cli/index.ts";
import { formatBytes } from "#lib/base/index.ts";
import { sendArchive } from "./send-archive.ts";

const syntax = defineCommand("load <archive>", "load a docker save archive or an OCI layout")
  .with(dataDirFlag)
  .with(kubeconfigFlags)
  .examples("agent image load web.tar", "docker save web:1 | agent image load - --kubeconfig prod.yaml");

type Options = OptionsOf<typeof syntax>;

export const imageLoadCommand = syntax.runs(loadImage);

async function loadImage(io: Io, archive: string, options: Options): Promise<void> {
  if (!isForLocalNode(options)) {
    const session = await openSession(io, options);
    const { names, sentBytes } = await withFile(archive, (path) => sendArchive(io, session, path));
    io.out(names.map((name) => `loaded ${name}\n`).join(""));
    return io.error(`${formatBytes(sentBytes)} were sent; the cluster already had the rest.\n`);
  }
  const loaded = await withProgress(io, `loading ${archive}`, () =>
    withFile(archive, (path) => askAgent(agentOf(options), "loadImages", { path })),
  );
  const names = resultOf(io, loaded);
  io.out(names.map((name) => `loaded ${name}\n`).join(""));
  await suggestDeploy(io, names[0], options);
}

/**
 * Returns true to load directly into the local node: a worker has no kubeconfig, and on a server no upload is needed.
 */
function isForLocalNode(options: Options): boolean {
  if (options.dataDir !== undefined) return true;
  if (options.context !== undefined) return false;
  const isChosen = options.kubeconfig !== undefined || listedKubeconfig() !== undefined;
  if (isChosen) return writerOf(findKubeconfig(options.kubeconfig)) !== undefined;
  return existsSync(dataPaths(findDataDirectory(options)).node);
}
