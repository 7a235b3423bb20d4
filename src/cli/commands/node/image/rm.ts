import { callAdminSocket } from "#app/index.ts";
import { dataDirFlag, defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { withProgress } from "#cli/terminal/progress.ts";
import { adminTargetOf } from "./local-images.ts";

const syntax = defineCommand("rm <image>", "remove an image, by name or id")
  .with(dataDirFlag)
  .examples("agent image rm example.com/base:1");

type Options = OptionsOf<typeof syntax>;

export const imageRmCommand = syntax.runs(removeImage);

async function removeImage(io: Io, reference: string, options: Options): Promise<void> {
  await withProgress(io, `removing ${reference}`, () =>
    callAdminSocket(adminTargetOf(options), "removeImage", { reference }),
  );
  io.out(`removed ${reference}\n`);
  if (io.interactive)
    io.error('A loaded image keeps its files for rollbacks; "agent image prune" frees unused ones.\n');
}
