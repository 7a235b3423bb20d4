/** The kubelet's backup extension. It backs up and restores volumes, and hosts other nodes' repositories. */
import type { KubeletExtension } from "#node/kubelet/public.ts";
import type { KeepDamagedFiles, ListRepository, Restic, ServeRepository } from "../restic/index.ts";
import { HostPathRestores, rejectWhileRestoring } from "./host-path-restores.ts";
import { HostedRepositories } from "./hosted-repositories.ts";
import { type NodeBackups, serveBackups } from "./routes.ts";
import { VolumeBackups } from "./volume-backups.ts";
import { measureVolumes } from "./volume-sizes.ts";
import { PointInTimeVolumeCopies } from "./point-in-time-volume-copies.ts";

export interface BackupExtensionOptions {
  readonly restic: Restic;
  readonly serve: ServeRepository;
  readonly list: ListRepository;
  /** Returns what can be written to the directory before pods are evicted, or undefined if that is unknown. */
  readonly freeBytesOf: (directory: string) => Promise<number | undefined>;
  readonly keepDamaged: KeepDamagedFiles;
  /** Directory that holds other nodes' repositories. */
  readonly repositoriesDir: string;
  /** Returns the host paths pending in a cluster restore, until their Restores have been created. */
  readonly pendingHostPaths: () => readonly string[];
}

export function backupExtension(options: BackupExtensionOptions): KubeletExtension {
  const { restic, serve, list, freeBytesOf, keepDamaged, repositoriesDir, pendingHostPaths } = options;
  return {
    routes(kubelet, router) {
      const { host, directory: kubeletDir, paths } = kubelet;
      const { clock } = kubelet.world;
      const backups: NodeBackups = {
        serve,
        measure: (volumes, signal) => measureVolumes(kubelet, volumes, signal),
        probe: (directory = repositoriesDir) => host.storage.findBrokenMounts([directory]),
        async roomIn(directory = repositoriesDir) {
          const freeBytes = await freeBytesOf(directory);
          return freeBytes === undefined
            ? undefined
            : freeBytes + (await kubelet.localVolumes.deletedBytesOn(directory));
        },
        kept: new HostedRepositories({ clock, list, keepDamaged, directory: repositoriesDir }),
        hostPaths: new HostPathRestores({ host, paths, restic, kubeletDir }),
        volumes: new VolumeBackups({ ...kubelet, clock, restic, volumes: new PointInTimeVolumeCopies(kubelet) }),
      };
      serveBackups(clock, backups, router);
    },
    admitHostPaths: ({ host, client, nodeName, directory: kubeletDir }, paths, signal) =>
      rejectWhileRestoring({ host, client, nodeName, kubeletDir, pendingHostPaths }, paths, signal),
  };
}
