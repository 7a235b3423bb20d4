/** Builds a service's image with the user's builder, and uploads the layers that the cluster does not have. */
import { existsSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { type Io, UsageError } from "#cli/index.ts";
import { uploadImageArchive } from "#features/registry/cli/send-archive.ts";
import { runProgram, temporaryDirectory } from "#lib/base/io.ts";
import { localRegistry, normalizeImageName } from "#node/runtime/images/index.ts";
import { builtImageNameOf, type ImagePins } from "#features/releases/api/index.ts";
import { readReleaseSource } from "#features/releases/cli/index.ts";
import { isDigestReference } from "#api/index.ts";
import {
  type LoadedProject,
  type Project,
  type ProjectHandle,
  readProjectPins,
  releaseContextOf,
  type ServiceBuildConfig,
  serviceImageOf,
} from "../api/index.ts";
import type { ProjectConnection } from "./project.ts";

export interface BuildFlags {
  readonly cache?: boolean;
  readonly pull?: boolean;
  readonly quiet?: boolean | undefined;
  readonly buildArg?: readonly string[];
}

const builders = ["docker", "podman", "buildah"];

/**
 * Podman and buildah read these variables, even when invoked as `docker`. Their default image format drops
 * `HEALTHCHECK`. Without `BUILDAH_LAYERS`, buildah has no cache, so every build would produce a new image and replace
 * the pods.
 */
const builderDefaults = { BUILDAH_FORMAT: "docker", BUILDAH_LAYERS: "true" };

/** Passes over a Docker client without a daemon, unless there is no other builder. */
export async function findBuilder(): Promise<string | undefined> {
  const [first, second] = builders.filter((each) => Bun.which(each));
  if (first !== "docker" || second === undefined) return first;
  return runProgram([first, "info"], { timeoutMs: 20_000 }).then(
    () => first,
    () => second,
  );
}

/** Returns the cluster's platform, if this machine would build for another. */
async function foreignPlatformOf({ client }: ProjectHandle): Promise<string | undefined> {
  const { platform } = (await (await client.raw("/version")).json()) as { platform?: string };
  return platform === `linux/${process.arch === "x64" ? "amd64" : process.arch}` ? undefined : platform;
}

/** Returns the service that builds the image, if any. */
export const buildingServiceOf = (project: Project, image: string): string | undefined =>
  Object.entries(project.services).find(
    ([name, service]) =>
      service.build && normalizeImageName(serviceImageOf({ project, name, service })) === normalizeImageName(image),
  )?.[0];

/** A disabled service is not built, so it supplies its image only if the cluster has an earlier build. */
export const isRegistryImage = ({ project, withAllProfiles }: LoadedProject, pins: ImagePins, image: string): boolean =>
  pins.isPullable(image) && !buildingServiceOf(pins.isLoaded(image) ? withAllProfiles : project, image);

/** Builds each distinct `build` section once. The namespace must exist. Returns the pins with the new images. */
export async function buildServices(
  io: Io,
  connection: ProjectConnection,
  loaded: LoadedProject,
  names: readonly string[],
  flags: BuildFlags,
): Promise<ImagePins> {
  const { project } = loaded;
  const builds: Parameters<ImagePins["useBuild"]>[] = [];
  const keyOf = (name: string) => JSON.stringify([project.services[name]!.build, project.services[name]!.platform]);
  for (const group of Map.groupBy(names, keyOf).values()) {
    const images = [
      ...new Set(group.map((name) => serviceImageOf({ project, name, service: project.services[name]! }))),
    ];
    const source = await readReleaseSource(project.services[group[0]]!.build!.context);
    const digest = await buildImage(io, connection, loaded, { name: group[0], images }, flags);
    for (const image of images) {
      builds.push([image, digest, { ...source, builtMs: io.clock.now() }]);
      if (!flags.quiet) connection.handle.report(`image ${image}`, "Built");
    }
  }
  const pins = await readProjectPins(connection.handle, loaded.withAllProfiles);
  for (const build of builds) pins.useBuild(...build);
  await pins.save(releaseContextOf(connection.handle));
  return pins;
}

/** Builds the service `name`, gives the result all the names in `images`, and returns its digest. */
async function buildImage(
  io: Io,
  { session, handle }: ProjectConnection,
  loaded: LoadedProject,
  { name, images }: { readonly name: string; readonly images: readonly string[] },
  flags: BuildFlags,
): Promise<string> {
  const { project } = loaded;
  const service = project.services[name]!;
  const builder = process.env["KUBUN_BUILDER"] || (await findBuilder());
  if (builder === undefined) {
    throw new UsageError(
      `${name} has a build section, but no image builder was found; install one of ${builders.join(", ")}, or specify an image`,
    );
  }
  const invalid = images.find((image) => normalizeImageName(image) === undefined || isDigestReference(image));
  if (invalid !== undefined)
    throw new UsageError(`${JSON.stringify(invalid)}, the image of ${name}, is not a valid image name such as shop:1`);
  // Another build on this machine can move the image's own tags before the export.
  const reference = `${localRegistry}/build:${crypto.randomUUID()}`;
  // Podman and buildah would prefix a short name with `localhost/`.
  const tags = [reference, ...images.map((image) => normalizeImageName(image)!)].flatMap((tag) => ["--tag", tag]);
  using directory = temporaryDirectory("kubun-build-");
  const archive = join(directory.path, "image.tar");
  const env = { ...builderDefaults, ...loaded.localEnvironment };
  const run = async (args: readonly string[]) => {
    // Send the builder's output to stderr, because stdout is reserved for results.
    const child = Bun.spawn([builder, ...args], {
      stdio: ["ignore", flags.quiet ? "ignore" : 2, 2],
      env,
      signal: io.signal,
    });
    if ((await child.exited) !== 0)
      throw new UsageError(
        `"${builder} ${args[0]}" failed for ${name}; see its output above, or choose another builder with KUBUN_BUILDER`,
      );
  };
  const args = buildArgs(loaded, service.build!, { ...flags, directory: directory.path, builder });
  const platform = service.platform ?? (await foreignPlatformOf(handle));
  await run(["build", ...tags, ...(platform ? ["--platform", platform] : []), ...args]);
  await run(
    builder.endsWith("buildah")
      ? ["push", reference, `docker-archive:${archive}:${reference}`]
      : ["save", "--output", archive, reference],
  ).finally(
    () =>
      Bun.spawn([builder, "rmi", reference], { stdio: ["ignore", "ignore", "ignore"], env, timeout: 30_000 }).exited,
  );
  const names = images.map((image) => builtImageNameOf(releaseContextOf(handle), image));
  const { digests } = await uploadImageArchive(io, session, archive, () => names);
  return digests.get(names[0]!)!;
}

/**
 * Returns the build arguments, which are nearly the same for all three builders. An inline Dockerfile is written to
 * `directory`.
 */
export function buildArgs(
  { project }: Pick<LoadedProject, "project">,
  build: ServiceBuildConfig,
  flags: BuildFlags & { directory: string; builder: string },
): readonly string[] {
  const { context, dockerfile = "Dockerfile", dockerfile_inline: inline } = build;
  const isLocal = existsSync(context);
  const file =
    inline === undefined ? (isLocal ? resolve(context, dockerfile) : dockerfile) : join(flags.directory, "Dockerfile");
  if (inline !== undefined) writeFileSync(file, inline);
  const pairs = (values: object | undefined) => Object.entries(values ?? {}).map(([key, value]) => `${key}=${value}`);
  const secrets = (build.secrets ?? []).map(({ source, target = source }) => {
    const { file: path, environment: variable } = project.secrets![source]!;
    return `id=${target},${path === undefined ? `env=${variable}` : `src=${path}`}`;
  });
  const valued: Readonly<Record<string, string | readonly string[] | undefined>> = {
    "--file": file,
    "--target": build.target,
    "--network": build.network,
    "--shm-size": build.shm_size,
    "--tag": build.tags,
    "--build-arg": [...pairs(build.args), ...(flags.buildArg ?? [])],
    "--build-context": pairs(build.additional_contexts),
    "--label": pairs(build.labels),
    // Podman and buildah reject an image as a cache source. The Compose Specification says that an unusable cache
    // source must not fail the build, so only Docker gets this flag.
    "--cache-from": flags.builder.endsWith("docker") ? build.cache_from : undefined,
    "--add-host": build.extra_hosts?.map((entry) => entry.replace("=", ":")),
    "--ssh": build.ssh,
    "--secret": secrets,
  };
  return [
    ...Object.entries(valued).flatMap(([flag, values = []]) => [values].flat().flatMap((value) => [flag, value])),
    ...(build.no_cache || flags.cache === false ? ["--no-cache"] : []),
    ...(build.pull || flags.pull ? ["--pull"] : []),
    ...(flags.quiet ? ["--quiet"] : []),
    context,
  ];
}
