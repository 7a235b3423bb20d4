import { findDanglingImages } from "#api/client/index.ts";
import {
  type ClusterImage,
  imageKeeperOf,
  imageNamespaceOf,
  isDigestReference,
  type Manifest,
  pinnedDigestOf,
  withoutTaggedDigests,
} from "#api/index.ts";
import { shortImageId } from "#cli/commands/index.ts";
import { openSession, type Session } from "#cli/connection/index.ts";
import { defineCommand, type Io, type OptionsOf, type Plan, type Report, withProgress } from "#cli/index.ts";
import { formatTable } from "#cli/output/index.ts";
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
  .connected()
  .examples("agent image prune --dry-run", "agent image prune --all -n shop");

type Options = OptionsOf<typeof syntax>;

export const imagePruneCommand = syntax.plans(planPrune);

async function planPrune(io: Io, options: Options): Promise<Plan> {
  const session = await openSession(io, options);
  const tryRemove = (image: Manifest<ClusterImage>) => deleteIfUnchanged(session.client, image);
  return {
    interaction: "quiet",
    describe: async () => reportOf("would remove", (await prune(io, session, options, async () => true)).removed),
    async apply(print) {
      const { removed, isComplete } = await prune(io, session, options, tryRemove);
      print(reportOf("removed", removed));
      return isComplete ? 0 : 1;
    },
  };
}

/** Returns the images that `tryRemove` has removed. A tag that it could not remove keeps its digest in use. */
async function prune(
  io: Io,
  session: Session,
  options: Options,
  tryRemove: (image: Manifest<ClusterImage>) => Promise<boolean>,
): Promise<{ readonly removed: readonly Manifest<ClusterImage>[]; readonly isComplete: boolean }> {
  const { images, namespace } = await listVisibleImages(io, session, options.namespace);
  const owned = images.filter(({ spec }) => namespace === undefined || imageNamespaceOf(spec.reference) === namespace);
  const removed: Manifest<ClusterImage>[] = [];
  const deployments = new Set<string>();
  await withProgress(io, "pruning images", async () => {
    const usage = await readImageUsage(session.client, namespace);
    const used = new Set(usage.users.keys());
    const remove = async (unused: readonly Manifest<ClusterImage>[]) => {
      for (const image of unused) {
        const deployment = usage.deploymentOf(image);
        if (deployment) deployments.add(deployment);
        else if (await tryRemove(image)) removed.push(image);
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
    io.error(
      `Error: kept the images that the ${each} may need; prune again when it has finished, or use "agent image rm --force"\n`,
    );
  if (removed.length + deployments.size === 0)
    io.error(`No unused images${options.all ? "" : " without a tag; --all includes tagged images"}.\n`);
  return { removed: withoutTaggedDigests(removed), isComplete: deployments.size === 0 };
}

function reportOf(verb: string, images: readonly Manifest<ClusterImage>[]): Report {
  const data = images.map(({ spec: { reference, id, sizeBytes } }) => ({ reference, id, sizeBytes }));
  if (data.length === 0) return { text: "", data };
  const rows = data.map(({ reference, id, sizeBytes }) => [reference, shortImageId(id), formatBytes(sizeBytes)]);
  const total = `${verb} ${rows.length} ${rows.length === 1 ? "image" : "images"}\n`;
  return { text: formatTable(["IMAGE", "ID", "SIZE"], rows) + total, data };
}

/** An image that is used by digest or ID keeps its tags, because the next deployment resolves them. */
function findUnusedTags(
  images: readonly Manifest<ClusterImage>[],
  used: ReadonlySet<string>,
): readonly Manifest<ClusterImage>[] {
  const names = new Set([...used].flatMap((each) => [normalizeImageName(each), each.split("@").at(-1)]));
  const isUsed = ({ spec }: Manifest<ClusterImage>) =>
    [spec.reference, spec.id, spec.digest, pinnedDigestOf(spec)].some((name) => names.has(name));
  const usedIds = new Set(
    images.filter((each) => isUsed(each) || imageKeeperOf(each.spec.reference)).map(({ spec }) => spec.id),
  );
  return images.filter(({ spec }) => !isDigestReference(spec.reference) && !usedIds.has(spec.id));
}
