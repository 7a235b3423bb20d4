/** Finds and loads a command's Compose files, and connects to the project's namespace. */
import { existsSync } from "node:fs";
import { delimiter, dirname, join, resolve } from "node:path";
import { type ConnectionOptions, openSession, type Session, withOptionalTimeout } from "#cli/connection/index.ts";
import { type Io, type OptionsOf, type Progress, UsageError, withProgress, writeStyled } from "#cli/index.ts";
import { oneLine } from "#cli/output/index.ts";
import { describeReleaseTarget } from "#features/releases/cli/index.ts";
import { systemClock } from "#lib/base/io.ts";
import { errorMessage } from "#lib/base/index.ts";
import {
  builtImagesOf,
  type ClusterInventory,
  ComposeError,
  type LoadedProject,
  loadProject,
  loadProjectName,
  type LoadRequest,
  loadWithStoredVariables,
  type ProjectHandle,
  readClusterInventory,
  readEnvironment,
  readStoredVariables,
  readVariables,
  type StringMapping,
  toDnsLabel,
  UnknownServiceError,
} from "../api/index.ts";
import { diagnosePods } from "../problems/diagnose.ts";
import { projectFlags } from "./flags.ts";
import { projectFiles } from "./local-files.ts";
import { withNamespaceHint } from "./namespace-hint.ts";

export type ProjectOptions = OptionsOf<typeof projectFlags>;

const usualNames = ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];

/** Loads the project with its stored variables. `services` are enabled regardless of their profiles. */
export async function readProject(
  io: Io,
  options: ProjectOptions,
  services: readonly string[] = [],
  request: Pick<LoadRequest, "ignoresMisuses"> = {},
): Promise<LoadedProject> {
  const name = loadProjectName(requireFiles(options));
  const { handle } = await connectToProject(io, options, name);
  return loadWithStoredVariables(handle, (stored) =>
    loadProject({ ...requireFiles(options, stored), ...request, name, services }),
  );
}

export interface DeployableProject {
  readonly connection: ProjectConnection;
  readonly loaded: LoadedProject;
  readonly survey: ClusterInventory;
}

/** Like `readProject`, and reads the cluster in the same round trip. */
export async function readDeployableProject(
  io: Io,
  options: ProjectOptions,
  services: readonly string[],
): Promise<DeployableProject> {
  const name = loadProjectName(requireFiles(options));
  const connection = await connectToProject(io, options, name);
  const reading = readClusterInventory(connection.handle);
  // A mistake in the files is reported first.
  reading.catch(() => undefined);
  const loaded = await loadWithStoredVariables(connection.handle, (stored) =>
    loadProject({ ...requireFiles(options, stored), name, services }),
  );
  const survey = await reading;
  const images = survey.images.withBuiltNames(builtImagesOf(loaded.withAllProfiles));
  return { connection, loaded, survey: { ...survey, images } };
}

export const hasFiles = (options: ProjectOptions): boolean => findFiles(options) !== undefined;

const optionalClusterTimeoutMs = 5000;

/** For commands that only print, and work without a cluster. Warns if the configured cluster cannot be read. */
export async function readProjectToPrint(
  io: Io,
  options: ProjectOptions,
  services: readonly string[],
): Promise<LoadedProject> {
  const name = loadProjectName(requireFiles(options));
  const limited = { ...io, signal: withOptionalTimeout(io.signal, optionalClusterTimeoutMs) };
  const connection = await connectToProject(limited, options, name).catch((error: unknown) => {
    if (options.kubeconfig !== undefined || options.context !== undefined) throw error;
    return undefined;
  });
  let stored = {};
  try {
    if (connection) stored = await readStoredVariables(connection.handle);
  } catch (error) {
    io.signal.throwIfAborted();
    connection?.handle.warn(`stored variables are left out, because they cannot be read: ${errorMessage(error)}`);
  }
  return loadProject({ ...requireFiles(options, stored), name, services });
}

function requireFiles(options: ProjectOptions, stored?: StringMapping): LoadRequest {
  const found = findFiles(options, stored);
  if (found) return found;
  throw new UsageError(
    "no compose.yaml found in this directory or its parents; before the subcommand, name a file with -f, or a deployed project with -p",
  );
}

function findFiles(options: ProjectOptions, stored: StringMapping = {}): LoadRequest | undefined {
  const envFiles = options.envFile.map((path) => resolve(path));
  const start = resolve(options.projectDirectory ?? ".");
  const ofStart = readEnvironment(projectFiles, process.env, { paths: envFiles, directory: start });
  const listed = ofStart["COMPOSE_FILE"]?.split(ofStart["COMPOSE_PATH_SEPARATOR"] ?? delimiter).filter(Boolean) ?? [];
  const named = options.file.length > 0 ? options.file : listed;
  const paths = named.length > 0 ? named.map((path) => resolve(path)) : usualFiles(start);
  if (paths.length === 0) return undefined;
  const directory = resolve(options.projectDirectory ?? dirname(paths[0]!));
  const variables = readVariables(projectFiles, { shell: process.env, stored }, { paths: envFiles, directory });
  return { ...variables, files: projectFiles, paths, directory, name: options.projectName, profiles: options.profile };
}

/** Returns the Compose file in the nearest directory that has one, plus its override file. */
function usualFiles(directory: string): readonly string[] {
  const first = (names: readonly string[]) =>
    names
      .map((name) => join(directory, name))
      .filter((path) => existsSync(path))
      .slice(0, 1);
  const main = first(usualNames);
  if (main.length > 0) return [...main, ...first(usualNames.map((name) => name.replace(".", ".override.")))];
  return dirname(directory) === directory ? [] : usualFiles(dirname(directory));
}

/** The services that a command applies to. */
export interface ServiceSelection {
  readonly project: string;
  /** Excludes orphans and inactive profiles. Empty, which means all services, if the files were not loaded. */
  readonly services: readonly string[];
  readonly loaded: LoadedProject | undefined;
}

/** For commands that work without the files. As in Docker Compose, -p without -f does not load them. */
export async function resolveServiceSelection(
  io: Io,
  options: ProjectOptions,
  services: readonly string[] = [],
): Promise<ServiceSelection> {
  if (options.projectName !== undefined && options.file.length === 0)
    return { project: options.projectName, services, loaded: undefined };
  // A stored variable must not keep anyone from inspecting or stopping the project.
  const loaded = await readProject(io, options, services, { ignoresMisuses: true });
  const enabled = Object.keys(loaded.project.services);
  if (enabled.length === 0) throw new UsageError("no service is enabled; pass --profile");
  return { project: loaded.project.name, services: services.length > 0 ? services : enabled, loaded };
}

/**
 * For commands that need only the project name, and so neither its variables nor the permission to read them. With -p,
 * the files are not loaded.
 */
export function projectNameOf(options: ProjectOptions, services: readonly string[] = []): string {
  if (options.projectName !== undefined) return options.projectName;
  const request = requireFiles(options);
  try {
    if (services.length > 0) loadProject({ ...request, services });
  } catch (error) {
    if (error instanceof UnknownServiceError || !(error instanceof ComposeError)) throw error;
  }
  return loadProjectName(request);
}

/** Combines `--remove-orphans` with the variables that Docker Compose reads, which may also be set in `.env`. */
export function orphanPolicyOf({ localEnvironment }: LoadedProject, flags: { readonly removeOrphans?: true }) {
  const isSet = (variable: string) => /^(1|t|true|y|yes)$/i.test(localEnvironment[variable] ?? "");
  if (flags.removeOrphans || isSet("COMPOSE_REMOVE_ORPHANS")) return "remove";
  return isSet("COMPOSE_IGNORE_ORPHANS") ? "ignore" : "warn";
}

export const projectNamespaceOf = (options: ConnectionOptions, project: string): string =>
  options.namespace ?? toDnsLabel(project);

export interface ProjectConnection {
  readonly session: Session;
  readonly handle: ProjectHandle;
  /** Shows a spinner with `title` while `work` runs. */
  readonly perform: <T>(title: string, work: (handle: ProjectHandle) => Promise<T>) => Promise<T>;
}

export async function connectToProject(
  io: Io,
  options: ConnectionOptions & { readonly progress?: string },
  project: string,
): Promise<ProjectConnection> {
  const namespace = projectNamespaceOf(options, project);
  const hinting = options.namespace === undefined ? withNamespaceHint(io, namespace) : io;
  const session = await openSession(hinting, { ...options, namespace });
  const handleOn = (output: Pick<Progress, "write">): ProjectHandle => ({
    client: session.client,
    clock: systemClock,
    project,
    namespace,
    signal: io.signal,
    diagnose: diagnosePods,
    ...progressReporters(io, output),
  });
  const isQuiet = options.progress === "quiet";
  return {
    session,
    handle: quietIf(isQuiet, handleOn(io)),
    perform: (title, work) => withProgress(io, title, (progress) => work(quietIf(isQuiet, handleOn(progress)))),
  };
}

export const describeTarget = ({ session, handle }: ProjectConnection): string =>
  describeReleaseTarget(handle.project, session);

/** A quiet handle still prints warnings. */
export const quietIf = (isQuiet: boolean | undefined, handle: ProjectHandle): ProjectHandle =>
  isQuiet ? { ...handle, report: () => undefined } : handle;

/** Steps and warnings go to stderr, as with Docker Compose. */
export function progressReporters(io: Io, output: Pick<Progress, "write">): Pick<ProjectHandle, "report" | "warn"> {
  const beganMs = performance.now();
  const error = (text: string) => writeStyled(output, "stderr", text);
  const seconds = () => `${((performance.now() - beganMs) / 1000).toFixed(1)} s`;
  return {
    report: (subject, text) =>
      error(
        ` ${colored(io.interactive, 32, "✔")} ${oneLine(subject).padEnd(24)} ${oneLine(text).padEnd(10)} ${seconds()}\n`,
      ),
    warn: (text) => error(`${colored(io.interactive, 33, "Warning:")} ${oneLine(text)}\n`),
  };
}

/** `code` is an SGR parameter (ECMA-48). */
export const colored = (isTerminal: boolean, code: number, text: string): string =>
  isTerminal && !process.env["NO_COLOR"] ? `\x1b[${code}m${text}\x1b[0m` : text;
