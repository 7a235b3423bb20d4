import { callAdminSocket } from "#app/index.ts";
import { dataDirFlag, defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { withProgress } from "#cli/terminal/progress.ts";
import { adminTargetOf, unwrapImageResult, shortImageId } from "./local-images.ts";

const syntax = defineCommand("build-self", "create an image from this binary")
  .with(dataDirFlag)
  .examples("agent image build-self && agent apply -f examples/web.yaml");

type Options = OptionsOf<typeof syntax>;

export const imageBuildSelfCommand = syntax.runs("non-destructive", buildSelf);

const selfReference = "kubun.local/agent:latest";

async function buildSelf(io: Io, options: Options): Promise<void> {
  const loaded = await withProgress(io, `building ${selfReference}`, () =>
    callAdminSocket(adminTargetOf(options), "buildSelfImage"),
  );
  io.out(`built ${selfReference} (${shortImageId(unwrapImageResult(io, loaded))})\n`);
}
