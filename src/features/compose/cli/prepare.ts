/** Turns a loaded project into objects: inspects the cluster, and builds and pulls images as needed. */
import { ensureNamespace } from "#api/client/index.ts";
import { findLocalNodeName } from "#cli/connection/index.ts";
import type { Consent, Io, Plan, Report } from "#cli/index.ts";
import { type ReleaseSource, shortCommit, type SubmitOptions } from "#features/releases/api/index.ts";
import { formatReleaseChanges, formatRisks, readReleaseSource, releasePlanOf } from "#features/releases/cli/index.ts";
import {
  ComposeError,
  type ConvertedProject,
  convertProject,
  findUpRisks,
  type UpOptions,
  isWithinDirectory,
  prepareNamespace,
  previewNamespace,
  type ProjectHandle,
  pullProjectImages,
  previewUp,
  up,
  type UpPreview,
  serviceImageOf,
  type TargetCluster,
} from "../api/index.ts";
import { buildingServiceOf, buildServices, isRegistryImage } from "./build-image.ts";
import { localFiles } from "./local-files.ts";
import {
  type DeployableProject,
  hasFiles,
  type ProjectOptions,
  quietIf,
  readDeployableProject,
  type ServiceSelection,
} from "./project.ts";

export interface PrepareOptions {
  /** By default, only images that the cluster does not have are built. */
  readonly build?: boolean | undefined;
  readonly pull?: string | undefined;
  readonly quietBuild?: boolean | undefined;
  readonly quietPull?: boolean | undefined;
}

export interface ProjectDeployment
  extends DeployableProject, PrepareOptions, Consent, Pick<SubmitOptions, "waits" | "timeoutMs"> {
  readonly intent: UpOptions;
  readonly dryRun?: boolean | undefined;
  /** Continues once the images are ready. `deploy` submits the release, and returns its number. */
  finish(
    conversion: ConvertedProject,
    deploy: (conversion: ConvertedProject) => Promise<number | undefined>,
  ): Promise<number | void>;
}

/** The plan of `up`, `scale` and `run`. An invalid project gets no namespace, and a declined one is not built. */
export async function planProjectDeployment(io: Io, deployment: ProjectDeployment): Promise<Plan> {
  const { connection, loaded, survey, intent, dryRun, waits, timeoutMs } = deployment;
  const { handle, perform } = connection;
  const converted = convertFor(deployment, intent.prepared?.[0]);
  const checkout = await readReleaseSource(loaded.directory);
  // Who built an image does not matter if it is about to be built again.
  const isBuilding = servicesToBuild(deployment).length > 0;
  const reviewed = isBuilding ? { ...converted, images: undefined } : converted;
  const preview = async (): Promise<Report> => {
    const data = await previewUp(handle, await prepareProject(io, deployment, converted), {
      ...intent,
      source: checkout,
    });
    return { text: formatPreview(data), data };
  };
  return releasePlanOf(io, deployment, {
    risks: dryRun ? [] : await findUpRisks(handle, survey.state, reviewed, intent),
    describe: dryRun ? preview : undefined,
    async apply(withConsent) {
      if (Object.keys(survey.namespaceLabels).length === 0) await ensureNamespace(handle);
      const prepared = await prepareProject(io, deployment, converted);
      const options = { ...intent, source: withImageCommit(handle, checkout, prepared, intent.services) };
      return deployment.finish(prepared, (conversion) =>
        withConsent((consent) =>
          perform(`starting ${handle.project}`, (own) =>
            up(own, conversion, options, { ...consent, waits, timeoutMs }),
          ),
        ),
      );
    },
  });
}

/** As in Docker, `up` does not rebuild an image, so the code that runs may be older than the checkout. */
function withImageCommit(
  { warn }: ProjectHandle,
  checkout: ReleaseSource,
  { project, images }: ConvertedProject,
  names: readonly string[],
): ReleaseSource {
  const builds = names.flatMap((name) => {
    const built = images?.sourceOf(serviceImageOf({ project, name, service: project.services[name]! }));
    return built && built.commit !== checkout.commit ? { name, ...built } : [];
  });
  const { name, commit, subject } = builds[0] ?? (checkout as ReleaseSource & { name?: undefined });
  if (name && commit && checkout.commit)
    warn(
      `the image of ${name} was built from commit ${shortCommit(commit)}, not ${shortCommit(checkout.commit)}; to rebuild it, add --build`,
    );
  return { ...checkout, commit, subject };
}

const formatPreview = ({ changes, restarts, starts, risks, edits }: UpPreview): string =>
  formatReleaseChanges(changes) +
  (edits.length > 0
    ? `Would revert manual edits to: ${edits.map(({ kind, name }) => `${kind}/${name}`).join(", ")}\n`
    : "") +
  formatRisks(risks) +
  (starts.length > 0 ? `Would start: ${starts.join(", ")}\n` : "") +
  `Would restart: ${restarts.join(", ") || "nothing"}\n`;

function servicesToBuild({
  loaded: { project },
  survey: { images },
  intent,
  build,
}: ProjectDeployment): readonly string[] {
  const imageOf = (name: string): string => serviceImageOf({ project, name, service: project.services[name]! });
  // A disabled service is not built, although its last build still supplies the image.
  const builders = [...intent.services, ...(intent.prepared ?? [])].flatMap((name) =>
    project.services[name]!.build ? name : (buildingServiceOf(project, imageOf(name)) ?? []),
  );
  return [...new Set(builders)].filter(
    (name) => build ?? (project.services[name]!.pull_policy === "build" || !images.isLoaded(imageOf(name))),
  );
}

async function prepareProject(
  io: Io,
  options: ProjectDeployment,
  conversion: ConvertedProject,
): Promise<ConvertedProject> {
  const { connection, loaded, survey, intent } = options;
  const { handle } = connection;
  const { project } = loaded;
  const names = [...intent.services, ...(intent.prepared ?? [])];
  for (const warning of conversion.warnings) handle.warn(warning);
  const services = names.map((name) => ({ project, name, service: project.services[name]! }));
  const built = servicesToBuild(options);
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
  if (pulled.length > 0)
    await connection.perform("pulling", (own) => pullProjectImages(quietIf(options.quietPull, own), pulled));
  if (built.length + pulled.length === 0) return granted;
  return granted.retarget({
    images: await buildServices(io, connection, loaded, built, { quiet: options.quietBuild }),
  });
}

const convertFor = ({ loaded, survey }: DeployableProject, oneOff?: string): ConvertedProject =>
  convertProject(loaded, localFiles, { ...survey, oneOff, nodeWithPath: nodeFinder(survey) });

/** For `start` and `restart`, which read only the mounted files again. Returns undefined if there is no valid project. */
export async function convertForFiles(
  io: Io,
  handle: ProjectHandle,
  options: ProjectOptions,
  selection: ServiceSelection,
): Promise<ConvertedProject | undefined> {
  try {
    // The selection's own project may have replaced a stored path with the local one.
    return hasFiles(options) ? convertFor(await readDeployableProject(io, options, selection.services)) : undefined;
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
