/**
 * Loads a project as Docker Compose does.
 *
 *     each file:  YAML ─► variables ─► schema ─► long forms ─► include ─► extends
 *     all files:  merge ─► defaults ─► profiles ─► env_file ─► checks
 */
import type { Blanks } from "#features/releases/api/index.ts";
import { basename, dirname, join } from "node:path";
import { equalJson, getKey, isJsonObject, type JsonObject, setKey } from "#lib/base/index.ts";
import type { Environment, ProjectFileSystem, YamlPath, Project } from "../model.ts";
import { ComposeError, type SourceLocator, Diagnostics } from "../diagnostics.ts";
import { LoadBudget } from "./budget.ts";
import { checkProject } from "./checks.ts";
import { withDefaults, withEnvironment } from "./defaults.ts";
import { parseDotenv } from "./dotenv.ts";
import { interpolate, type Variables } from "./interpolate.ts";
import { toLongForms } from "./long-forms.ts";
import { mergeComposeFiles } from "./merge.ts";
import { selectServices, withoutUnusedResources } from "./selection.ts";
import { parseCommand } from "./short-forms.ts";
import { validateComposeFile } from "./validate.ts";
import { parseYamlFile, type YamlDocument } from "./yaml-file.ts";
import { checkLocalPath, type LocalPath, portablePath, writablePathsOf } from "./local-paths.ts";
import { describeLocalDifferences, isPersonalVariable, type VariableOrigins } from "./variable-origins.ts";
import {
  describeMisuse,
  type Environments,
  findImplicitUses,
  guardBranches,
  isHostUse,
  isStoredIn,
  mayBeStored,
} from "./stored-uses.ts";

export interface LoadRequest {
  readonly files: ProjectFileSystem;
  /** Absolute paths. Later files override earlier ones. */
  readonly paths: readonly string[];
  /** Base directory for relative paths in the files. */
  readonly directory: string;
  /** Includes the variables from `.env`; see `readEnvironment`. */
  readonly environment: Environment;
  /** See `readVariables`. By default, `environment` is taken to come from env files. */
  readonly origins?: VariableOrigins;
  /** Defaults to `COMPOSE_PROJECT_NAME`, then the `name` key, then the directory name. */
  readonly name?: string | undefined;
  readonly profiles?: readonly string[];
  /** The cluster stores the file and its variables, so all users deploy the same. */
  readonly isPasted?: boolean;
  /** Services to enable regardless of their profiles. */
  readonly services?: readonly string[];
  /** Uses the local value where a stored variable is not allowed, instead of failing. Never deploy such a project. */
  readonly ignoresMisuses?: boolean;
}

export interface LoadedProject {
  readonly project: Project;
  /** Has the disabled services too, but not their env files. */
  readonly withAllProfiles: Project;
  /** Whether a stored variable has supplied the host name of a route. */
  readonly hasStoredHosts: boolean;
  /** When and by whom each stored variable was set. */
  readonly variableAuthors?: Readonly<Record<string, string>> | undefined;
  readonly blanks: Blanks;
  readonly directory: string;
  readonly environment: Environment;
  /** Omits the stored variables, so it is safe to start a process with it. */
  readonly localEnvironment: Environment;
  readonly paths: ProjectPaths;
  /** The commands, labels and inline files that use variables. Maps their words, as JSON, to the words before interpolation. */
  readonly templates: ReadonlyMap<string, readonly string[]>;
  /** Services that are defined but not enabled by any profile. */
  readonly disabled: readonly string[];
  readonly warnings: readonly string[];
  readonly locate: SourceLocator;
}

/** Absolute paths on the user's machine. */
export interface ProjectPaths {
  readonly composeFile: string;
  /** The paths that the files give relative to the checkout. */
  readonly relative: ReadonlySet<string>;
  /** The paths that any service writes to, whatever its profile. */
  readonly writable: readonly string[];
}

/** Needs none of the project's variables, except those in its name. Throws ComposeError. */
export const loadProjectName = (request: LoadRequest): string => new Loader(request).projectName();

/** Throws a ComposeError whose message includes files and line numbers. */
export function loadProject(request: LoadRequest): LoadedProject {
  const { files, paths, directory } = request;
  const loader = new Loader(request);
  const name = loader.projectName();
  const environment: Environment = { ...request.environment, COMPOSE_PROJECT_NAME: name };
  const localEnvironment: Environment = { ...loader.origins.local, COMPOSE_PROJECT_NAME: name };
  const scope = { directory, environment, localEnvironment, parents: [] };
  const merged = loader.loadAll(paths, scope);
  const notes = new Diagnostics(loader.locate, loader.warnings);
  const whole = withDefaults(merged, { name, directory });
  const profiles = request.profiles?.length
    ? request.profiles
    : (localEnvironment["COMPOSE_PROFILES"]?.split(",") ?? []);
  const { project: selected, disabled } = selectServices(whole, profiles, request.services ?? []);
  const { origins } = loader;
  for (const warning of request.isPasted ? [] : describeLocalDifferences(origins)) notes.warn([], warning);
  const dotenv = { path: join(directory, ".env"), stored: origins.stored };
  for (const use of findImplicitUses(selected, scope)) loader.rejectMisuse(use.name, use.at, notes);
  const project = withEnvironment(selected, {
    files,
    notes,
    dotenv,
    variables: loader.variablesOf(scope),
    localVariablesAt: (at) => loader.variablesOf(scope, { at, notes, mayBeStored: () => false }),
  });
  checkProject(project, disabled, notes);
  notes.check();
  return {
    project: withoutUnusedResources(project),
    withAllProfiles: whole,
    hasStoredHosts: loader.hasStoredHosts,
    blanks: {
      texts: [...loader.blankTexts],
      names: [...new Set(Object.values(project.services).flatMap(unsetEnvironmentOf))],
    },
    directory,
    environment,
    localEnvironment,
    paths: { composeFile: paths[0]!, relative: loader.relativePaths, writable: writablePathsOf(whole) },
    templates: loader.templates,
    disabled,
    warnings: notes.warnings,
    locate: loader.locate,
  };
}

/** Combines the shell, the stored variables and the env files. Throws ComposeError. */
export function readVariables(
  files: ProjectFileSystem,
  { shell, stored }: Omit<VariableOrigins, "local">,
  envFiles: Parameters<typeof readEnvironment>[2],
): Required<Pick<LoadRequest, "environment" | "origins">> {
  return {
    environment: readEnvironment(files, { ...stored, ...shell }, { ...envFiles, stored, shell }),
    origins: { shell, stored, local: readEnvironment(files, shell, envFiles) },
  };
}

/** `stored` and `shell` tell where the outer variables come from. */
interface EnvFiles extends Partial<Omit<VariableOrigins, "local">> {
  readonly paths: readonly string[];
  readonly directory: string;
}

/**
 * Adds the variables from `paths`, or by default from `.env` in `directory`. `outer` takes precedence. Throws
 * ComposeError.
 */
export function readEnvironment(
  files: ProjectFileSystem,
  outer: Environment,
  { paths, directory, stored = {}, shell = {} }: EnvFiles,
  budget = new LoadBudget(),
): Environment {
  const own: Record<string, string> = {};
  for (const path of paths.length > 0 ? paths : [join(directory, ".env")]) {
    const text = budget.read(files, path);
    if (text === undefined && paths.length > 0) throw new ComposeError(`the env file ${path} does not exist`);
    const get = (name: string) => valueIn(outer, name) ?? valueIn(own, name);
    const isStored = (name: string) => Object.hasOwn(stored, name) && !Object.hasOwn(shell, name);
    const known = guardBranches({ get, onUnset: () => undefined, budget }, isStored, stored);
    const variables = parseDotenv(path, text ?? "", known);
    for (const [name, value] of variables) setKey(own, name, value);
  }
  return { ...own, ...outer };
}

const valueIn = (environment: Environment, name: string) =>
  Object.hasOwn(environment, name) ? environment[name] : undefined;

interface Scope extends Environments {
  readonly directory: string;
  /** The chain of files that include this file, and of services that extend this service. */
  readonly parents: readonly string[];
}

/** A place where variables are used. */
interface VariableUse {
  readonly at: YamlPath;
  readonly notes: Diagnostics;
  readonly mayBeStored: (name: string) => boolean;
  readonly onUse?: (name: string) => void;
}

/** Maximum depth of `include` and `extends`. */
const depthMax = 32;
const sections = ["services", "networks", "volumes", "secrets", "configs"] as const;

const unsetEnvironmentOf = ({ environment = {} }: Project["services"][string]): readonly string[] =>
  Object.keys(environment).filter((name) => environment[name] === null);

class Loader {
  readonly warnings = new Set<string>();
  readonly blankTexts = new Set<string>();
  readonly relativePaths = new Set<string>();
  readonly templates = new Map<string, readonly string[]>();
  readonly origins: VariableOrigins;
  hasStoredHosts = false;
  readonly #request: LoadRequest;
  readonly #budget = new LoadBudget();
  readonly #documents = new Map<string, readonly YamlDocument[]>();

  constructor(request: LoadRequest) {
    this.#request = request;
    this.origins = request.origins ?? { shell: {}, stored: {}, local: request.environment };
  }

  /** Picks the file that contains the longest prefix of the path. On a tie, the file read last wins. */
  readonly locate: SourceLocator = (path) => {
    const locations = [...this.#documents].flatMap(([file, all]) => all.map((each) => ({ file, ...each.find(path) })));
    const best = locations.findLast(({ depth }) => depth > 0 && locations.every((other) => other.depth <= depth));
    return best && `${this.#shortName(best.file)}:${best.line}`;
  };

  /** Without `use`, any variable may be stored. */
  variablesOf(scope: Environments, use?: VariableUse): Variables {
    const isStored = (name: string) => isStoredIn(scope, name);
    const get = (name: string): string | undefined => {
      use?.onUse?.(name);
      if (use === undefined || !isStored(name) || use.mayBeStored(name)) return valueIn(scope.environment, name);
      this.rejectMisuse(name, use.at, use.notes);
      // A rejected value is never used, but without it a required variable would also be reported as unset.
      return valueIn(this.#request.ignoresMisuses ? scope.localEnvironment : scope.environment, name);
    };
    const onUnset = (name: string) =>
      void this.warnings.add(`the variable ${name} is not set, and defaults to an empty string`);
    const onBlank = (text: string) => void this.blankTexts.add(text);
    return guardBranches({ get, onUnset, onBlank, budget: this.#budget }, isStored, this.origins.stored);
  }

  rejectMisuse(name: string, at: YamlPath, notes: Diagnostics): void {
    if (!this.#request.ignoresMisuses) notes.reject(at, describeMisuse(name));
  }

  projectName(): string {
    const { name, environment, paths, directory } = this.#request;
    const given = name || environment["COMPOSE_PROJECT_NAME"];
    if (given && normalName(given) === given) return given;
    if (given) throw new ComposeError(`${JSON.stringify(given)} is not a valid project name; use a-z, 0-9, - and _`);
    const ofFiles = paths
      .flatMap((path) => this.#read(path))
      .findLast(({ value }) => typeof value["name"] === "string");
    const text =
      ofFiles &&
      interpolate(ofFiles.value["name"] as string, this.variablesOf({ environment, localEnvironment: environment }));
    const found = normalName(text ?? "") || normalName(basename(directory));
    if (found === "") throw new ComposeError("the project has no name; add a top-level name key to the file");
    return found;
  }

  loadAll(paths: readonly string[], scope: Scope): JsonObject {
    let merged: JsonObject = {};
    for (const path of paths) {
      for (const document of this.#read(path)) {
        const { include = [], ...own } = this.#prepare(path, document, scope);
        const whole = this.#withIncluded(own, include as readonly JsonObject[], inside(scope, path));
        const services = servicesOf(whole);
        const extended = Object.keys(services).map((name) => [
          name,
          this.#extended(name, { path, document, services }, scope),
        ]);
        merged = mergeComposeFiles(merged, { ...whole, services: Object.fromEntries(extended) }, document.replaced);
      }
    }
    return merged;
  }

  #read(path: string): readonly YamlDocument[] {
    if (this.#documents.has(path)) {
      this.#budget.countRead(path);
    } else {
      const text = this.#budget.read(this.#request.files, path);
      if (text === undefined) throw new ComposeError(`the Compose file ${path} does not exist`);
      this.#documents.set(path, parseYamlFile(this.#shortName(path), text, this.#budget));
    }
    return this.#documents.get(path)!;
  }

  #shortName(path: string): string {
    return portablePath(this.#request.directory, path);
  }

  #prepare(path: string, document: YamlDocument, scope: Scope): JsonObject {
    const { directory } = scope;
    this.#budget.spend(JSON.stringify(document.value).length, path);
    const notes = new Diagnostics((steps) => `${this.#shortName(path)}:${document.find(steps).line}`, this.warnings);
    const { origins } = this;
    const { home } = this.#request.files;
    const usedAt = new Map<string, string[]>();
    const variablesAt = (at: YamlPath): Variables => {
      const onUse = (name: string): void => {
        usedAt.set(at.join("\n"), [...new Set(usedAt.get(at.join("\n"))).add(name)]);
        this.hasStoredHosts ||= isHostUse(at) && isStoredIn(scope, name);
        if (isPersonalVariable(name) && Object.hasOwn(origins.shell, name) && !at.includes("volumes"))
          notes.warn(at, `${name} comes from your shell, so another user or sudo deploys another value`);
      };
      return this.variablesOf(scope, {
        at,
        notes,
        onUse,
        mayBeStored: (name) => mayBeStored(document.value, at, name),
      });
    };
    const value = withVariables(document.value, [], variablesAt, notes) as JsonObject;
    notes.check();
    validateComposeFile(value, notes);
    for (const key of usedAt.keys()) {
      const at = key.split("\n");
      const template = wordsAt(document.value, at);
      const words = wordsAt(value, at);
      if (template && words) this.templates.set(JSON.stringify(words), template);
    }
    const pathScope = { ...this.#request, home, origins, notes };
    const onPath = (local: LocalPath) => {
      // A short form has its variables at a parent of the long form's key, and `NAME=PATH` entries at a list index.
      const keys = local.at.map((_, index) => local.at.slice(0, index + 1).join("\n"));
      const listed = local.at.includes("additional_contexts")
        ? [...usedAt.keys()].filter((key) => key.startsWith(keys.at(-2)!))
        : [];
      const names = [...keys, ...listed].flatMap((key) => usedAt.get(key) ?? []);
      if (checkLocalPath(local, names, pathScope).isRelative) this.relativePaths.add(local.resolved);
    };
    return toLongForms(value, { directory, home, notes, onPath });
  }

  /**
   * Each included project has its own directory and variables. Two projects must not define the same name differently.
   */
  #withIncluded(own: JsonObject, includes: readonly JsonObject[], scope: Scope): JsonObject {
    const result = { ...own };
    for (const { path: paths, env_file: envFiles = [], project_directory: given } of includes) {
      const [first = ""] = (paths ?? []) as readonly string[];
      const directory = (given as string | undefined) ?? dirname(first);
      const extend = (outer: Environment, origins?: VariableOrigins) =>
        readEnvironment(
          this.#request.files,
          outer,
          { ...origins, paths: envFiles as string[], directory },
          this.#budget,
        );
      const environment = extend(scope.environment, this.origins);
      const localEnvironment =
        Object.keys(this.origins.stored).length > 0 ? extend(scope.localEnvironment) : environment;
      const included = this.loadAll(paths as readonly string[], { ...scope, directory, environment, localEnvironment });
      const completed = withOwnScope(included, { directory, environment });
      for (const section of sections) {
        const theirs = (completed[section] ?? {}) as JsonObject;
        const ours = (result[section] ?? {}) as JsonObject;
        const differs = (name: string) => Object.hasOwn(ours, name) && !equalJson(ours[name], theirs[name]);
        // The including file may override a service, as a later file does.
        const twice = section === "services" ? undefined : Object.keys(theirs).find(differs);
        if (twice !== undefined)
          throw new ComposeError(`${this.#shortName(first)} defines ${section}.${twice}, which already exists`);
        if (Object.keys(theirs).length > 0) result[section] = mergeComposeFiles(theirs, ours);
      }
    }
    return result;
  }

  #extended(
    name: string,
    file: { path: string; document: YamlDocument; services: JsonObject },
    scope: Scope,
  ): JsonObject {
    const { extends: base, ...own } = getKey(file.services, name) as JsonObject;
    if (!isJsonObject(base)) return own;
    const { service, file: path = file.path } = base as { readonly service: string; readonly file?: string };
    const next = inside(path === file.path ? scope : { ...scope, directory: dirname(path) }, `${name} of ${file.path}`);
    const document = path === file.path ? file.document : this.#read(path).at(-1)!;
    const services = path === file.path ? file.services : servicesOf(this.#prepare(path, document, next));
    if (!Object.hasOwn(services, service)) {
      const location = this.locate(["services", name, "extends"]);
      throw new ComposeError(
        `${location}: ${name} extends the service ${service}, which is not defined in ${this.#shortName(path)}`,
      );
    }
    const replaced = file.document.replaced.filter(
      (each) => each[0] === "services" && each[1] === name && each.length > 2,
    );
    const inherited = this.#extended(service, { path, document, services }, next);
    this.#budget.spend(JSON.stringify(inherited).length, `the extends key of ${name}`);
    return mergeComposeFiles(
      inherited,
      own,
      replaced.map((each) => each.slice(2)),
    );
  }
}

/** Returns the words of the command, label or inline file that contains `at`, or undefined if it is another key. */
function wordsAt(file: JsonObject, at: readonly string[]): readonly string[] | undefined {
  const isLabel = at.at(-2) === "labels";
  const depth = isLabel
    ? at.length - 1
    : at.findIndex((key, index) => index >= 2 && /^(command|entrypoint|test|content)$/.test(key));
  if (depth < 0) return undefined;
  const value = at.slice(0, depth + 1).reduce<unknown>((parent, key) => (parent as JsonObject)[key], file);
  if (Array.isArray(value)) return value.slice(at[depth] === "test" ? 1 : 0) as string[];
  if (typeof value !== "string") return undefined;
  try {
    return isLabel || /^(test|content)$/.test(at[depth]!) ? [value] : parseCommand(value);
  } catch {
    // The quotes are balanced only with the variables' values, so no word is known to be literal.
    return [];
  }
}

function inside(scope: Scope, parent: string): Scope {
  if (!scope.parents.includes(parent) && scope.parents.length < depthMax)
    return { ...scope, parents: [...scope.parents, parent] };
  throw new ComposeError(`include or extends forms a cycle: ${[...scope.parents, parent].join(" → ")}`);
}

const servicesOf = (file: JsonObject) => (file["services"] ?? {}) as JsonObject;

/**
 * Fills in what an included service inherits from its own project: the build context, and variables without a value.
 */
function withOwnScope(
  file: JsonObject,
  { directory, environment }: Pick<Scope, "directory" | "environment">,
): JsonObject {
  const services = Object.entries(servicesOf(file) as Record<string, JsonObject>).map(([name, service]) => {
    const { build, environment: own } = service;
    const variables = Object.entries(own ?? {}).map(([key, value]) => [
      key,
      value ?? valueIn(environment, key) ?? null,
    ]);
    return [
      name,
      {
        ...service,
        ...(isJsonObject(build) && { build: { context: directory, ...build } }),
        ...(isJsonObject(own) && { environment: Object.fromEntries(variables) }),
      },
    ];
  });
  return { ...file, services: Object.fromEntries(services) };
}

const normalName = (text: string): string =>
  text
    .toLowerCase()
    .replace(/[^a-z0-9_-]/g, "")
    .replace(/^[_-]+/, "");

/** Interpolates values, but not keys. */
function withVariables(
  value: unknown,
  path: YamlPath,
  variablesAt: (path: YamlPath) => Variables,
  notes: Diagnostics,
): unknown {
  if (typeof value === "string") return notes.attempt(path, () => interpolate(value, variablesAt(path)));
  if (Array.isArray(value))
    return value.map((each, index) => withVariables(each, [...path, index], variablesAt, notes));
  if (!isJsonObject(value)) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, each]) => [key, withVariables(each, [...path, key], variablesAt, notes)]),
  );
}
