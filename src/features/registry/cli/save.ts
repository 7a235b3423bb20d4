import { resolve } from "node:path";
import { callAdminSocket } from "#app/index.ts";
import { adminTargetOf } from "#cli/commands/index.ts";
import { dataDirFlag, defineCommand, type Io, type OptionsOf, UsageError, withProgress } from "#cli/index.ts";
import { formatBytes } from "#lib/base/index.ts";
import { receiveFromSocket } from "#node/images/io.ts";
import { writeFileDurably } from "#store/cluster-snapshot/index.ts";

const syntax = defineCommand("save <image...>", "write loaded images to an archive")
  .with(dataDirFlag)
  .option("-o, --output <file>", "file to write (default: standard output)")
  .option("--force", "replace the file if it exists")
  .examples("agent image save web:1 -o web.tar", "agent image save web:1 | docker load");

type Options = OptionsOf<typeof syntax>;

export const imageSaveCommand = syntax.runs("destructive", saveImages);

async function saveImages(io: Io, images: readonly string[], options: Options): Promise<void> {
  const { output = "-", force: mayReplace = false } = options;
  if (output === "-" && process.stdout.isTTY) {
    throw new UsageError("refusing to write the archive to a terminal; pass -o FILE, or redirect the output");
  }
  await withProgress(io, `saving ${images.join(", ")}`, async ({ update }) => {
    const send = (socket: string) =>
      callAdminSocket({ ...adminTargetOf(options), signal: io.signal }, "saveImages", { images, socket });
    let sizeBytes = 0;
    async function* counted(): AsyncIterable<Uint8Array> {
      for await (const chunk of receiveFromSocket(send, io.signal)) {
        update(`saving ${images.join(", ")}: ${formatBytes((sizeBytes += chunk.length))}`);
        yield chunk;
      }
    }
    if (output !== "-") {
      await writeFileDurably(resolve(output), counted(), { mayReplace });
      return;
    }
    for await (const chunk of counted()) await io.write(chunk);
  });
  if (output !== "-") io.out(`saved ${images.join(", ")} to ${output}\n`);
}
