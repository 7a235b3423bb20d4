import { raceTimeout } from "#lib/base/index.ts";
import type { KubeletDependencies } from "../base.ts";
import { MountedDirectories } from "../storage/identity/mounted-directories.ts";

export type StaleMountsOptions = Pick<KubeletDependencies, "world" | "host" | "runtime" | "nodeName" | "directory">;

/** A hung mount must not delay the shutdown for longer. */
const checkMsMax = 1_500;

/**
 * Records the directories that were replaced under a running container. A shutdown is the last chance to notice them:
 * after the reboot, their pods would start on the stale copy. Never rejects.
 */
export async function recordStaleMounts(options: StaleMountsOptions): Promise<void> {
  const { clock, log } = options.world;
  const directories = new MountedDirectories(options);
  const warn = (error: unknown) => log.warn("failed to verify a mount before the shutdown", { error });
  const compareAll = async (): Promise<void> => {
    const mounts = (await directories.list()).filter(({ holdsData }) => holdsData);
    await Promise.all(mounts.map((mount) => directories.compare(mount).catch(warn)));
  };
  await raceTimeout(clock, checkMsMax, { result: compareAll().catch(warn), late: undefined });
}
