import { callAdminSocket } from "#app/index.ts";
import { adminTargetOf, unwrapImageResult, suggestDeploy, withLocalFile } from "#cli/commands/index.ts";
import { openSession } from "#cli/connection/index.ts";
import { dataDirFlag, defineCommand, type Io, kubeconfigFlags, type OptionsOf, withProgress } from "#cli/index.ts";
import { formatBytes } from "#lib/base/index.ts";
import { imageNamespaceOf, namespaceImagePrefix, imagePathOf } from "#api/index.ts";
import { uploadImageArchive } from "./send-archive.ts";
import { isForLocalNode } from "./local-node.ts";

const syntax = defineCommand(
  "load <archive>",
  "load a docker save archive or an OCI layout",
  "Load a docker save archive or an OCI layout. With -n, the namespace owns the images, as kubun.local/ns/NAMESPACE/NAME.",
)
  .with(dataDirFlag)
  .with(kubeconfigFlags)
  .examples("agent image load web.tar", "docker save web:1 | agent image load - --kubeconfig prod.yaml");

type Options = OptionsOf<typeof syntax>;

export const imageLoadCommand = syntax.runs("non-destructive", loadImage);

async function loadImage(io: Io, archive: string, options: Options): Promise<void> {
  if (!isForLocalNode(options)) {
    const session = await openSession(io, options);
    const { namespace } = options;
    const nameOf = (name: string) =>
      namespace === undefined || imageNamespaceOf(name) === namespace
        ? name
        : namespaceImagePrefix(namespace) + imagePathOf(name);
    const { names, sentBytes } = await withLocalFile(archive, (path) =>
      uploadImageArchive(io, session, path, (own) => own.map(nameOf)),
    );
    io.out(names.map((name) => `loaded ${name}\n`).join(""));
    return io.error(`${formatBytes(sentBytes)} were sent; the cluster already had the rest.\n`);
  }
  const loaded = await withProgress(io, `loading ${archive}`, () =>
    withLocalFile(archive, (path) => callAdminSocket(adminTargetOf(options), "loadImages", { path })),
  );
  const names = unwrapImageResult(io, loaded);
  io.out(names.map((name) => `loaded ${name}\n`).join(""));
  await suggestDeploy(io, names[0], options);
}
