import { callAdminSocket } from "#app/index.ts";
import { isDigestReference } from "#api/index.ts";
import { adminTargetOf, shortImageId } from "#cli/commands/index.ts";
import { openSession } from "#cli/connection/index.ts";
import { dataDirFlag, defineCommand, type Io, kubeconfigFlags, type OptionsOf, withProgress } from "#cli/index.ts";
import { formatData, formatTable, isDataFormat } from "#cli/output/index.ts";
import { formatBytes } from "#lib/base/index.ts";
import { isForLocalNode } from "./local-node.ts";
import { listVisibleImages } from "./visible-images.ts";

const syntax = defineCommand(
  "list",
  "list images",
  "List the cluster's loaded images. On a node, also list the images that it has pulled.",
)
  .with(dataDirFlag)
  .with(kubeconfigFlags)
  .outputs("table", "json", "yaml")
  .examples("agent image list");

type Options = OptionsOf<typeof syntax>;

export const imageListCommand = syntax.runs("non-destructive", listImages);

const nodesShownMax = 5;

async function listImages(io: Io, options: Options): Promise<void> {
  const images = await withProgress(io, "listing images", async () =>
    isForLocalNode(options)
      ? await callAdminSocket(adminTargetOf(options), "listImages")
      : await listRemotely(io, options),
  );
  if (isDataFormat(options.output)) {
    io.out(formatData(images, options.output));
    return;
  }
  if (images.length === 0) {
    const advice = isForLocalNode(options)
      ? 'Create one with "agent image build-self", or pull one with "agent image pull"'
      : 'Add one with "agent image load"';
    io.error(`No images. ${advice}.\n`);
    return;
  }
  const rows = images.flatMap((image) => {
    const names = image.repoTags.length > 0 ? image.repoTags : image.repoDigests;
    return (names.length > 0 ? names : ["<none>"]).map((name) => [
      name,
      shortImageId(image.id),
      formatBytes(image.sizeBytes),
      formatNodes(image.nodes),
    ]);
  });
  rows.sort(([a], [b]) => (a! < b! ? -1 : 1));
  io.out(formatTable(["IMAGE", "ID", "SIZE", "COPIES"], rows));
}

async function listRemotely(io: Io, options: Options) {
  const { images } = await listVisibleImages(io, await openSession(io, options), options.namespace);
  return Array.from(
    Map.groupBy(images, ({ spec }) => spec.id),
    ([id, entries]) => {
      const names = entries.map(({ spec }) => spec.reference);
      return {
        id,
        repoTags: names.filter((name) => !isDigestReference(name)),
        repoDigests: names.filter(isDigestReference),
        sizeBytes: entries[0].spec.sizeBytes,
        nodes: [...new Set(entries.flatMap(({ status }) => status.nodes))].sort(),
      };
    },
  );
}

function formatNodes(nodes: readonly string[] = []): string {
  const more = nodes.length > nodesShownMax ? ` + ${nodes.length - nodesShownMax} more` : "";
  return nodes.length === 0 ? "<none>" : nodes.slice(0, nodesShownMax).join() + more;
}
