/** Asks the nodes how large a backup's sources are, and how much room their targets have. */
import type { BackupSource } from "../../api/backup-sources.ts";
import { clusterRepository, repositoryHostOf } from "../../api/backups.ts";
import { backupJobRoutes } from "../../api/kubelet-routes.ts";
import { withDeadline } from "../deadline.ts";
import type { BackupContext } from "../engine.ts";
import { listHostedRepository, runKubeletJob } from "../repositories.ts";
import { type NodeBackupPlan, volumeToBackUp } from "./plan.ts";

const measureMsMax = 10 * 60_000;

/** Never rejects. Returns nothing if the node cannot tell, as an older release cannot, so that the backup goes ahead. */
export async function measureSources(
  parent: BackupContext,
  { nodeName, sources: all }: Pick<NodeBackupPlan, "nodeName" | "sources">,
): Promise<ReadonlyMap<BackupSource, number>> {
  using context = withDeadline(parent, { ms: measureMsMax, message: "the node did not respond in time" });
  const sources = all.filter(({ type }) => type !== "Mounted");
  const input = { volumes: sources.map((source) => volumeToBackUp(source, false)) };
  try {
    const sizes = await runKubeletJob(context, { nodeName, route: backupJobRoutes.measure, input });
    return new Map(sources.map((source, index) => [source, sizes[index] ?? 0]));
  } catch (error) {
    context.world.log.warn("failed to measure volumes for a backup", { nodeName, error });
    return new Map();
  }
}

/** Never rejects. Returns the free bytes by location, for the locations whose node can tell. */
export async function measureLocations(
  context: BackupContext,
  locations: ReadonlySet<string>,
): Promise<ReadonlyMap<string, number>> {
  const freeBytes = new Map<string, number>();
  const measure = async (location: string): Promise<void> => {
    const host = repositoryHostOf(location);
    if (host === undefined) return;
    const query = { directory: host.directory, name: clusterRepository, measuresRoom: true };
    const listing = await listHostedRepository(context, host.nodeName, query);
    if (listing.freeBytes !== undefined) freeBytes.set(location, listing.freeBytes);
  };
  await Promise.allSettled(Array.from(locations, measure));
  return freeBytes;
}
