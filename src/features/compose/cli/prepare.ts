/** Turns a loaded project into objects: inspects the cluster, and builds and pulls images as needed. */
import { ensureNamespace } from "#api/client/index.ts";
import { findLocalNodeName } from "#cli/connection/index.ts";
import type { Io } from "#cli/index.ts";
import type { AcceptedRisks } from "#features/releases/api/index.ts";
import { confirmRisks } from "#features/releases/cli/index.ts";
import {
  ComposeError,
  type ConvertedProject,
  convertProject,
  findUpRisks,
  type UpOptions,
  isWithinDirectory,
  type LoadedProject,
  prepareNamespace,
  previewNamespace,
  type ProjectHandle,
  pullProjectImages,
  readClusterInventory,
  readProjectPins,
  serviceImageOf,
  type TargetCluster,
} from "../api/index.ts";
import { buildingServiceOf, buildServices, isRegistryImage } from "./build-image.ts";
import { localFiles } from "./local-files.ts";
import { type ProjectConnection, findProject, type ProjectOptions, quietIf, type ServiceSelection } from "./project.ts";

export interface PrepareOptions {
  /** By default, only images that the cluster does not have are built. */
  readonly build?: boolean | undefined;
  readonly pull?: string | undefined;
  readonly quietBuild?: boolean | undefined;
  readonly quietPull?: boolean | undefined;
}

/** Converts the project, and asks about its risks before the deployment lock is taken. Returns undefined if the user declines. */
export async function reviewProject(
  io: Io,
  { handle }: ProjectConnection,
  loaded: LoadedProject,
  options: UpOptions & { readonly yes: boolean | undefined },
): Promise<AcceptedRisks | undefined> {
  const { conversion } = await convertFor(handle, loaded, options.prepared?.[0]);
  return confirmRisks(io, await findUpRisks(handle, conversion, options), options.yes);
}

/** Call `reviewProject` first, so that an invalid project neither waits nor gets a namespace. */
export async function lockProject(connection: ProjectConnection) {
  await ensureNamespace(connection.handle);
  return connection.lock();
}

/** The connection holds the deployment lock, unless this is a dry run. */
export async function prepareProject(
  io: Io,
  connection: ProjectConnection,
  loaded: LoadedProject,
  names: readonly string[],
  options: PrepareOptions & Pick<TargetCluster, "oneOff"> & { readonly dryRun?: boolean | undefined },
): Promise<ConvertedProject> {
  const { handle } = connection;
  const { project } = loaded;
  const { survey, conversion } = await convertFor(handle, loaded, options.oneOff);
  for (const warning of conversion.warnings) handle.warn(warning);
  const services = names.map((name) => ({ project, name, service: project.services[name]! }));
  // A disabled service is not built, although its last build still supplies the image.
  const builders = services.flatMap((each) =>
    each.service.build ? each.name : (buildingServiceOf(project, serviceImageOf(each)) ?? []),
  );
  const built = [...new Set(builders)].filter((name) => {
    const service = project.services[name]!;
    return (
      options.build ??
      (service.pull_policy === "build" || !survey.images.isLoaded(serviceImageOf({ project, name, service })))
    );
  });
  const pulled = services
    .filter(
      ({ service }) =>
        !service.build && /^(always|daily|weekly|every_|refresh)/.test(options.pull ?? service.pull_policy ?? ""),
    )
    .map(serviceImageOf)
    .filter((image) => isRegistryImage(loaded, survey.images, image));
  if (options.dryRun) {
    for (const name of built) handle.warn(`the image of ${name} would be built, and a new image restarts ${name}`);
    for (const image of pulled) handle.warn(`${image} would be pulled, and a new image restarts its services`);
    await previewNamespace(handle, conversion, names);
    return conversion;
  }
  const granted = await prepareNamespace(handle, conversion, { isLocal: true, services: names });
  const digests = await buildServices(io, connection, loaded, built, { quiet: options.quietBuild });
  if (pulled.length > 0) {
    await connection.perform("pulling", (own) => pullProjectImages(quietIf(options.quietPull, own), pulled));
  }
  if (built.length + pulled.length === 0) return granted;
  const images = await readProjectPins(handle, loaded.withAllProfiles);
  for (const [image, digest] of digests) images.useBuild(image, digest);
  return granted.retarget({ images });
}

async function convertFor(handle: ProjectHandle, loaded: LoadedProject, oneOff?: string) {
  const survey = await readClusterInventory(handle, loaded.withAllProfiles);
  return {
    survey,
    conversion: convertProject(loaded, localFiles, { ...survey, oneOff, nodeWithPath: nodeFinder(survey) }),
  };
}

/** For `start` and `restart`, which read only the mounted files again. Returns undefined if there is no valid project. */
export async function convertForFiles(
  io: Io,
  handle: ProjectHandle,
  options: ProjectOptions,
  selection: ServiceSelection,
): Promise<ConvertedProject | undefined> {
  try {
    // The selection's own project may have replaced a stored path with the local one.
    const loaded = await findProject(io, options, selection.services);
    return loaded && (await convertFor(handle, loaded)).conversion;
  } catch (error) {
    if (!(error instanceof ComposeError)) throw error;
    handle.warn(`edits to mounted files are not picked up, because the project has errors: ${error.message}`);
    return undefined;
  }
}

/** A node on this machine can access all paths. An `agent local` node can access only its shared directories. */
function nodeFinder({ nodes = [] }: Pick<TargetCluster, "nodes">): (path: string) => string | undefined {
  const own = findLocalNodeName(nodes);
  return (path) =>
    own ??
    nodes.find(({ sharedDirectories }) => sharedDirectories.some((directory) => isWithinDirectory(path, directory)))
      ?.name;
}
