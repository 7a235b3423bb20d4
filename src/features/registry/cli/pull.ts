import { isDigestReference } from "#api/index.ts";
import { callAdminSocket } from "#app/index.ts";
import { adminTargetOf, shortImageId } from "#cli/commands/index.ts";
import { dataDirFlag, defineCommand, type Io, type OptionsOf, withProgress } from "#cli/index.ts";
import { updatePulledPins } from "#features/releases/api/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import { openLocalSession } from "./local-node.ts";

const syntax = defineCommand(
  "pull <reference>",
  "pull an image, repairing any corrupt layers",
  'Pull an image to this node, repairing any corrupt layers. On a server, the next "agent compose up" or "agent deploy" of each application that uses the name deploys the pulled image.',
)
  .with(dataDirFlag)
  .examples("agent image pull docker.io/library/nginx:1.29");

type Options = OptionsOf<typeof syntax>;

export const imagePullCommand = syntax.runs("non-destructive", pullImage);

async function pullImage(io: Io, reference: string, options: Options): Promise<void> {
  const id = await withProgress(io, `pulling ${reference}`, () =>
    callAdminSocket(adminTargetOf(options), "pullImage", { reference }),
  );
  io.out(`pulled ${reference} (${shortImageId(id)})\n`);
  const image = (await callAdminSocket(adminTargetOf(options), "listImages")).find((each) => each.id === id);
  // Neither a digest nor the name of a loaded image is moved by a pull.
  if (isDigestReference(reference) || image === undefined || image.nodes.length > 0) return;
  const warn = (text: string) =>
    io.error(`Warning: ${text}; run "agent compose pull" or "agent deploy --pull" to deploy the pulled image\n`);
  try {
    const updated = await withProgress(io, "recording the digest", async () => {
      const { client } = await openLocalSession(io, options);
      return updatePulledPins({ client, warn }, reference, image.repoDigests);
    });
    for (const application of updated) io.out(`the next deployment of ${application} will use it\n`);
  } catch (error) {
    io.signal.throwIfAborted();
    warn(`applications keep their recorded digest: ${errorMessage(error)}`);
  }
}
