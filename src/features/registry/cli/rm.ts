import { type Client, findDanglingImages, listLoadedImages } from "#api/client/index.ts";
import { type ClusterImage, imageNamespaceOf, isDigestReference, type Manifest, qualifyImageName } from "#api/index.ts";
import { callAdminSocket } from "#app/index.ts";
import { adminTargetOf } from "#cli/commands/index.ts";
import { openSession } from "#cli/connection/index.ts";
import {
  dataDirFlag,
  defineCommand,
  type Io,
  kubeconfigFlags,
  type OptionsOf,
  type Plan,
  UsageError,
  withProgress,
} from "#cli/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import { deleteIfUnchanged, readImageUsage } from "./image-removal.ts";
import { isForLocalNode, openLocalSession } from "./local-node.ts";
import { listVisibleImages } from "./visible-images.ts";

const syntax = defineCommand("rm <image>", "remove an image, by name or id")
  .option("--force", "remove a loaded image even if a workload or a release needs it")
  .with(dataDirFlag)
  .with(kubeconfigFlags)
  .examples("agent image rm example.com/base:1");

type Options = OptionsOf<typeof syntax>;

export const imageRmCommand = syntax.plans(planRemoval);

interface Removal {
  /** The tags or digests that the argument stands for. */
  readonly references: readonly string[];
  readonly remove: () => Promise<unknown>;
}

async function planRemoval(io: Io, image: string, options: Options): Promise<Plan> {
  const prepare = isForLocalNode(options) ? prepareLocalRemoval : prepareRemoteRemoval;
  const { references, remove } = await withProgress(io, `checking ${image}`, () => prepare(io, image, options));
  const data = { image, references };
  return {
    interaction: "quiet",
    describe() {
      if (references.length === 0) throw new UsageError(`no image "${image}"; "agent image list" shows the names`);
      return { text: `This removes ${references.join(", ")}.\n`, data };
    },
    async apply(print) {
      await withProgress(io, `removing ${image}`, remove);
      print({ text: `removed ${image}\n`, data });
      if (io.interactive && !isDigestReference(image))
        io.error('A loaded image keeps its files for rollbacks; "agent image prune" frees unused ones.\n');
    },
  };
}

async function prepareLocalRemoval(io: Io, image: string, options: Options): Promise<Removal> {
  const node = adminTargetOf(options);
  const names = (await callAdminSocket(node, "listImages")).flatMap(({ id, repoTags, repoDigests, nodes }) =>
    [...repoTags, ...repoDigests].map((reference) => ({ spec: { id, reference }, isLoaded: nodes.length > 0 })),
  );
  const selected = selectNames(
    names.filter(({ isLoaded }) => isLoaded),
    image,
  );
  if (selected.length > 0 && !options.force) {
    let user: string | undefined;
    try {
      const { client } = await openLocalSession(io, options);
      user = await findUser(client, selectNames(await listLoadedImages(client), image));
    } catch (error) {
      io.signal.throwIfAborted();
      const failure = `cannot check whether a workload or a release needs ${image}: ${errorMessage(error)}`;
      // Removing a tag deletes no files.
      if (selected.some(({ spec }) => isDigestReference(spec.reference)))
        throw new UsageError(`${failure}; use "agent image prune" on a server, or pass --force`);
      io.error(`Warning: ${failure}\n`);
    }
    if (user) throw inUseError(image, user);
  }
  return {
    references: selectNames(names, image).map(({ spec }) => spec.reference),
    remove: () => callAdminSocket(node, "removeImage", { reference: image }),
  };
}

async function prepareRemoteRemoval(io: Io, image: string, options: Options): Promise<Removal> {
  const session = await openSession(io, options);
  const { images } = await listVisibleImages(io, session, imageNamespaceOf(image) ?? options.namespace);
  const selected = selectNames(images, image);
  if (selected.length === 0)
    throw new UsageError(
      `no loaded image "${image}"; "agent image list" shows the names. Remove a pulled image on its node`,
    );
  const user = options.force ? undefined : await findUser(session.client, selected);
  if (user) throw inUseError(image, user);
  return {
    references: selected.map(({ spec }) => spec.reference),
    async remove() {
      for (const each of selected) {
        if (!(await deleteIfUnchanged(session.client, each)))
          throw new UsageError(`${each.spec.reference} has just been changed; check it with "agent image list"`);
      }
    },
  };
}

/** An ID stands for the image's tags, or for its digests if it has no tag. */
function selectNames<T extends { readonly spec: Pick<Manifest<ClusterImage>["spec"], "id" | "reference"> }>(
  entries: readonly T[],
  image: string,
): readonly T[] {
  const hex = /^(?:sha256:)?([0-9a-f]{12,64})$/.exec(image)?.[1];
  if (hex === undefined) return entries.filter(({ spec }) => spec.reference === qualifyImageName(image));
  const names = entries.filter(({ spec }) => spec.id.startsWith(`sha256:${hex}`));
  const tags = names.filter(({ spec }) => !isDigestReference(spec.reference));
  return tags.length > 0 ? tags : names;
}

async function findUser(client: Client, images: readonly Manifest<ClusterImage>[]): Promise<string | undefined> {
  for (const [namespace, owned] of Map.groupBy(images, ({ spec }) => imageNamespaceOf(spec.reference))) {
    const usage = await readImageUsage(client, namespace);
    for (const [reference, user] of usage.users) if (owned.some((each) => refersTo(reference, each))) return user;
    const digest = owned.find(({ spec }) => isDigestReference(spec.reference));
    const deployment = digest && usage.deploymentOf(digest);
    if (deployment) return deployment;
  }
  return undefined;
}

const refersTo = (reference: string, image: Manifest<ClusterImage>): boolean =>
  isDigestReference(image.spec.reference)
    ? findDanglingImages([image], [reference]).length === 0
    : qualifyImageName(reference) === image.spec.reference;

const inUseError = (image: string, user: string) =>
  new UsageError(`cannot remove ${image}: the ${user} may need it to start pods; pass --force to remove it anyway`);
