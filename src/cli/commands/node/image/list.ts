import { callAdminSocket } from "#app/index.ts";
import { formatData, isDataFormat } from "#cli/output/format.ts";
import { formatTable } from "#cli/output/table.ts";
import { dataDirFlag, defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { withProgress } from "#cli/terminal/progress.ts";
import { formatBytes } from "#lib/base/index.ts";
import { adminTargetOf, shortImageId } from "./local-images.ts";

const syntax = defineCommand("list", "list images")
  .with(dataDirFlag)
  .outputs("table", "json", "yaml")
  .examples("agent image list");

type Options = OptionsOf<typeof syntax>;

export const imageListCommand = syntax.runs(listImages);

const nodesShownMax = 5;

async function listImages(io: Io, options: Options): Promise<void> {
  const images = await withProgress(io, "listing images", () => callAdminSocket(adminTargetOf(options), "listImages"));
  if (isDataFormat(options.output)) {
    io.out(formatData(images, options.output));
    return;
  }
  if (images.length === 0) {
    io.error('No images. Create one with "agent image build-self", or pull one with "agent image pull".\n');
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

function formatNodes(nodes: readonly string[] = []): string {
  const more = nodes.length > nodesShownMax ? ` + ${nodes.length - nodesShownMax} more` : "";
  return nodes.length === 0 ? "<none>" : nodes.slice(0, nodesShownMax).join() + more;
}
