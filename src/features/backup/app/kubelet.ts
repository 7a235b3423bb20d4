/** Connects the kubelet's backup extension to restic and the data directory. */
import { join } from "node:path";
import { agentCommand } from "#app/config/index.ts";
import { diskReservesOf } from "#app/config/io.ts";
import type { KubeletEnvironment } from "#app/subprocesses/kubelet/index.ts";
import { backupExtension } from "../node/index.ts";
import { createRestic, keepDamagedFiles, listRepository, repositoryFreeBytes, serveRepository } from "../restic/io.ts";
import { readPendingHostPaths } from "./pending-restore.ts";

export function backupKubeletExtension({ config, paths, nodeAuthorities, reachNode }: KubeletEnvironment) {
  const diskReserves = diskReservesOf(config, paths);
  const directory = join(paths.backupWork, "kubelet");
  return backupExtension({
    restic: createRestic({ directory, agentCommand: agentCommand(), nodeAuthorities, reachNode, diskReserves }),
    serve: (request, path, repository) =>
      serveRepository(request, path, { ...repository, diskReserves: diskReserves() }),
    list: listRepository,
    freeBytesOf: (path) => repositoryFreeBytes(path, diskReserves()),
    keepDamaged: keepDamagedFiles,
    repositoriesDir: paths.keptBackups,
    pendingHostPaths: () => readPendingHostPaths(paths.pendingRestore),
  });
}
