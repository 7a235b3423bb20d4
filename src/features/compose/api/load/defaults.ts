/** Fills in a project's implicit values: the `default` network, names, dependencies, and variables from env files. */
import { type JsonObject, mapValues } from "#lib/base/index.ts";
import type {
  ComposeService,
  Project,
  ProjectFileSystem,
  ServiceDependency,
  StringMapping,
  YamlPath,
} from "../model.ts";
import type { Diagnostics } from "../diagnostics.ts";
import { parseDotenv, parseRawEnv } from "./dotenv.ts";
import type { Variables } from "./interpolate.ts";
import { selectsProject } from "./variable-origins.ts";

export function withDefaults(merged: JsonObject, { name, directory }: { name: string; directory: string }): Project {
  const { version: _, ...file } = merged as unknown as Project & { readonly version?: string };
  const named = <T extends { readonly external?: boolean }>(section: Readonly<Record<string, T | null>> | undefined) =>
    mapValues(section, (value, key) => ({ name: value?.external ? key : `${name}_${key}`, ...value }));
  return {
    ...file,
    name,
    services: mapValues(file.services, (service) => serviceWithDefaults(service, directory)),
    networks: named({ default: null, ...file.networks }),
    volumes: named(file.volumes),
    secrets: named(file.secrets),
    configs: named(file.configs),
  };
}

function serviceWithDefaults(service: ComposeService, directory: string): ComposeService {
  const { build, networks, network_mode: mode, secrets } = service;
  const dependencies = { ...impliedDependencies(service), ...service.depends_on };
  const hasNetworks = mode !== undefined || Object.keys(networks ?? {}).length > 0;
  return {
    ...service,
    ...(!hasNetworks && { networks: { default: null } }),
    ...(Object.keys(dependencies).length > 0 && { depends_on: dependencies }),
    ...(secrets && { secrets: secrets.map((each) => ({ target: `/run/secrets/${each.source}`, ...each })) }),
    ...(build && {
      build: {
        ...(build.dockerfile_inline === undefined && { dockerfile: "Dockerfile" }),
        ...build,
        context: build.context ?? directory,
      },
    }),
  };
}

function impliedDependencies({
  links = [],
  volumes_from: lenders = [],
  ...service
}: ComposeService): Record<string, ServiceDependency> {
  const started = { condition: "service_started", required: true } as const;
  const shared = [service.network_mode, service.ipc, service.pid].flatMap(
    (mode) => /^service:(.*)/.exec(mode ?? "")?.[1] ?? [],
  );
  const nameOf = (entry: string) => entry.split(":")[0];
  return Object.fromEntries([
    ...lenders.filter((each) => !each.startsWith("container:")).map((each) => [nameOf(each), started]),
    ...[...links.map(nameOf), ...shared].map((name) => [name, { ...started, restart: true }]),
  ]);
}

interface Surroundings {
  readonly files: ProjectFileSystem;
  readonly variables: Variables;
  /** Returns variables that reject the stored ones. */
  readonly localVariablesAt: (at: YamlPath) => Variables;
  readonly notes: Diagnostics;
  /** The project's `.env`, and the stored variables that stand in for it. */
  readonly dotenv: { readonly path: string; readonly stored: StringMapping };
}

interface EnvFile {
  readonly path: string;
  readonly required?: boolean;
  readonly format?: string;
}

/** Reads `env_file` and `label_file`, and fills variables that have no value from the user's environment. */
export function withEnvironment(project: Project, surroundings: Surroundings): Project {
  const { files, notes, variables, localVariablesAt, dotenv } = surroundings;
  const writable = Object.values(project.services)
    .flatMap(({ volumes = [] }) => volumes)
    .flatMap(({ type, source, read_only: isReadOnly }) => (type === "bind" && source && !isReadOnly ? [source] : []));
  const resolved = (own: ComposeService["environment"]) =>
    mapValues(own, (value, key) => value ?? variables.get(key) ?? null);
  const services = mapValues(project.services, (given, name): ComposeService => {
    const { env_file: envFiles = [], ...service } = given as ComposeService & {
      env_file?: EnvFile[];
      label_file?: string[];
    };
    const own = resolved(service.environment);
    const labelFiles = (service.label_file ?? []).map((path) => ({ path }));
    for (const { path } of files.escapes ? [...envFiles, ...labelFiles] : []) {
      const directory = writable.find((each) => files.escapes!(path, each));
      if (directory === undefined) continue;
      notes.reject(
        ["services", name],
        `a symlink leads ${path} out of ${directory}, which a container can write to; if you made the link, specify its target instead`,
      );
      return service;
    }
    const environment = { ...readFiles(envFiles, ["services", name, "env_file"], own, surroundings), ...own };
    const labelsAt = ["services", name, "label_file"];
    const local = { variables: localVariablesAt(labelsAt), dotenv: { ...dotenv, stored: {} } };
    const labels = { ...readFiles(labelFiles, labelsAt, {}, { ...surroundings, ...local }), ...service.labels };
    const args = Object.entries(resolved(service.build?.args)).filter(([, value]) => value !== null);
    return {
      ...service,
      ...(Object.keys(environment).length > 0 && { environment }),
      ...(Object.keys(labels).length > 0 && { labels }),
      ...(service.build?.args && { build: { ...service.build, args: Object.fromEntries(args) } }),
    };
  });
  return { ...project, services };
}

/** References in values resolve against the user's environment, then `own`, then earlier files. */
function readFiles(
  list: readonly EnvFile[],
  path: YamlPath,
  own: Readonly<Record<string, string | null>>,
  { files, variables, notes, dotenv }: Surroundings,
): Record<string, string> {
  const values = new Map<string, string>();
  const ownValues = new Map(Object.entries(own));
  const outer: Variables = { ...variables, get: (key) => variables.get(key) ?? ownValues.get(key) ?? values.get(key) };
  for (const { path: file, required = true, format } of list) {
    const stored = file === dotenv.path ? Object.entries(dotenv.stored) : [];
    const text = variables.budget.read(files, file) ?? (stored.length > 0 ? "" : undefined);
    if (text === undefined) {
      const remedy = file === dotenv.path ? '; create it, or store its variables with "agent compose env set"' : "";
      if (required) notes.reject(path, `${file} does not exist${remedy}`);
      continue;
    }
    const parsed = notes.attempt(path, () => (format === "raw" ? parseRawEnv : parseDotenv)(file, text, outer));
    // What cannot be stored is left out, so that the result is the same with and without the file.
    const own = [...(parsed ?? [])].filter(([key]) => stored.length === 0 || !selectsProject(key));
    for (const [key, value] of [...own, ...stored]) values.set(key, value);
  }
  return Object.fromEntries(values);
}
