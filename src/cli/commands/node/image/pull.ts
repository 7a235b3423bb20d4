import { callAdminSocket } from "#app/index.ts";
import { dataDirFlag, defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { withProgress } from "#cli/terminal/progress.ts";
import { adminTargetOf, shortImageId } from "./local-images.ts";

const syntax = defineCommand(
  "pull <reference>",
  "pull an image, repairing any corrupt layers",
  'Pull an image to this node, repairing any corrupt layers. Deployed applications keep their recorded digest; to update it, run "agent compose pull" or "agent deploy --pull".',
)
  .with(dataDirFlag)
  .examples("agent image pull docker.io/library/nginx:1.29");

type Options = OptionsOf<typeof syntax>;

export const imagePullCommand = syntax.runs(pullImage);

async function pullImage(io: Io, reference: string, options: Options): Promise<void> {
  const id = await withProgress(io, `pulling ${reference}`, () =>
    callAdminSocket(adminTargetOf(options), "pullImage", { reference }),
  );
  io.out(`pulled ${reference} (${shortImageId(id)})\n`);
  if (io.interactive)
    io.error('Applications keep their recorded digest until "agent compose pull" or "agent deploy --pull".\n');
}
