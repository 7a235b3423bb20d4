import { agentCommand } from "#app/config/index.ts";
import { diskReservesOf } from "#app/config/io.ts";
import type { KubeletEnvironment } from "#app/subprocesses/kubelet/index.ts";
import { findDiskShortage } from "#lib/base/io.ts";
import { logHistoryExtension } from "../node/index.ts";

/** Connects the log archive to the node's settings and data directory. */
export function logHistoryKubeletExtension({ config, paths, namespaces }: KubeletEnvironment) {
  const reserves = diskReservesOf(config, paths);
  const extension = logHistoryExtension({
    directory: paths.logArchive,
    retentionMs: config.logRetentionMs,
    bytesMax: config.logRetentionMebibytes * 2 ** 20,
    hasSpaceFor: (bytes) => findDiskShortage(paths.logArchive, reserves(), { bytes }) === undefined,
    logFilesMax: ["docker", "simulated"].includes(config.runtime) ? undefined : config.containerLogs.logFilesMax,
    searchCommand: [...agentCommand(), "search-logs"],
    namespaces,
  });
  // Simulated output is not worth a disk write.
  return config.runtime === "simulated" ? { ...extension, beforeContainerRemoval: undefined } : extension;
}
