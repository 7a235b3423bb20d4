import { callAdminSocket } from "#app/index.ts";
import { UsageError } from "#cli/errors.ts";
import { dataDirFlag, defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { withProgress } from "#cli/terminal/progress.ts";
import { applyDockerfileChanges } from "#node/runtime/images/index.ts";
import { adminTargetOf, unwrapImageResult, shortImageId, suggestDeploy, withLocalFile } from "./local-images.ts";

const syntax = defineCommand("import <file|url|-> [reference]", "create an image from a root file system")
  .with(dataDirFlag)
  .option("--name <reference>", "image name")
  .repeatable(
    "-c, --change <instruction>",
    "Dockerfile instruction to apply: CMD, ENTRYPOINT, ENV, EXPOSE, LABEL, STOPSIGNAL, USER, VOLUME or WORKDIR",
  )
  .option("-m, --message <text>", "comment for the image history")
  .examples(
    "agent image import rootfs.tar --name example.com/base:1",
    `tar -C root -c . | agent image import - web:1 --change 'ENTRYPOINT ["/web"]' --change 'USER 1000'`,
  );

type Options = OptionsOf<typeof syntax>;

export const imageImportCommand = syntax.runs("non-destructive", importImage);

async function importImage(io: Io, tar: string, given: string | undefined, options: Options): Promise<void> {
  const { name: reference = given, change, message } = options;
  if (!reference) throw new UsageError("name the image: --name example.com/base:1");
  const settings = { reference, config: applyDockerfileChanges(change), ...(message === undefined ? {} : { message }) };
  const loaded = await withProgress(io, `importing ${tar}`, () =>
    withLocalFile(tar, (path) => callAdminSocket(adminTargetOf(options), "importImage", { path, ...settings })),
  );
  io.out(`imported ${reference} (${shortImageId(unwrapImageResult(io, loaded))})\n`);
  await suggestDeploy(io, reference, options);
}
