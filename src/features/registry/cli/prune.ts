import { findDanglingImages } from "#api/client/index.ts";
import {
  type ClusterImage,
  imageNamespaceOf,
  isDigestReference,
  pinnedDigestOf,
  withoutTaggedDigests,
} from "#api/index.ts";
import { shortImageId } from "#cli/commands/index.ts";
import { openSession } from "#cli/connection/index.ts";
import { defineCommand, type Io, type OptionsOf, withProgress } from "#cli/index.ts";
import { formatData, formatTable, isDataFormat } from "#cli/output/index.ts";
import { formatBytes } from "#lib/base/index.ts";
import { normalizeImageName } from "#node/runtime/images/index.ts";
import { listVisibleImages } from "./visible-images.ts";
import { deleteIfUnchanged, readImageUsage } from "./image-removal.ts";

const syntax = defineCommand(
  "prune",
  "remove loaded images that nothing uses",
  "Remove the untagged loaded images that no pod, workload, workload revision or release refers to, from all nodes. " +
    "With -n, remove only images that the namespace owns.",
)
  .option("-a, --all", "also remove unused images that have a tag")
  .option("--dry-run", "only show what would be removed")
  .outputs("table", "json", "yaml")
  .connected()
  .examples("agent image prune --dry-run", "agent image prune --all -n shop");

type Options = OptionsOf<typeof syntax>;

export const imagePruneCommand = syntax.runs(pruneImages);

async function pruneImages(io: Io, options: Options): Promise<void> {
  const session = await openSession(io, options);
  const { images, namespace } = await listVisibleImages(io, session, options.namespace);
  const owned = images.filter(({ spec }) => namespace === undefined || imageNamespaceOf(spec.reference) === namespace);
  const removed: ClusterImage[] = [];
  const deployments = new Set<string>();
  await withProgress(io, "pruning images", async () => {
    const usage = await readImageUsage(io, session.client, namespace);
    const used = new Set(usage.users.keys());
    const remove = async (unused: readonly ClusterImage[]) => {
      for (const image of unused) {
        const deployment = usage.deploymentOf(image);
        if (deployment) deployments.add(deployment);
        else if (options.dryRun || (await deleteIfUnchanged(session.client, image))) removed.push(image);
      }
    };
    if (options.all) await remove(findUnusedTags(owned, used));
    await remove(
      findDanglingImages(
        owned.filter((each) => !removed.includes(each)),
        used,
      ),
    );
  });
  for (const each of deployments)
    io.error(`Warning: kept the images that the ${each} may need; prune again when it has finished\n`);
  const rows = withoutTaggedDigests(removed).map(({ spec: { reference, id, sizeBytes } }) => ({
    reference,
    id,
    sizeBytes,
  }));
  if (isDataFormat(options.output)) return io.out(formatData(rows, options.output));
  if (rows.length === 0 && deployments.size > 0) return;
  if (rows.length === 0)
    return io.error(`No unused images${options.all ? "" : " without a tag; --all includes tagged images"}.\n`);
  io.out(
    formatTable(
      ["IMAGE", "ID", "SIZE"],
      rows.map((row) => [row.reference, shortImageId(row.id), formatBytes(row.sizeBytes)]),
    ),
  );
  io.out(`${options.dryRun ? "would remove" : "removed"} ${rows.length} ${rows.length === 1 ? "image" : "images"}\n`);
}

/** An image that is used by digest or ID keeps its tags, because the next deployment resolves them. */
function findUnusedTags(images: readonly ClusterImage[], used: ReadonlySet<string>): readonly ClusterImage[] {
  const names = new Set([...used].flatMap((each) => [normalizeImageName(each), each.split("@").at(-1)]));
  const isUsed = ({ spec }: ClusterImage) =>
    [spec.reference, spec.id, spec.digest, pinnedDigestOf(spec)].some((name) => names.has(name));
  const usedIds = new Set(images.filter(isUsed).map(({ spec }) => spec.id));
  return images.filter(({ spec }) => !isDigestReference(spec.reference) && !usedIds.has(spec.id));
}
