/**
 * Selects a project's active services, from its profiles and the dependencies of the services named on the command
 * line.
 */
import { getKey } from "#lib/base/index.ts";
import type { ComposeService, Project } from "../model.ts";
import { UnknownServiceError } from "../diagnostics.ts";

/** A service in `named` activates its own profiles. Throws UnknownServiceError if a named service does not exist. */
export function selectServices(project: Project, profiles: readonly string[], named: readonly string[]) {
  const all = Object.keys(project.services);
  const unknown = named.find((name) => !all.includes(name));
  if (unknown !== undefined)
    throw new UnknownServiceError(`the project has no service ${unknown}; its services are ${all.join(", ")}`);
  const active = new Set([...profiles, ...named.flatMap((name) => project.services[name]!.profiles ?? [])]);
  const isEnabled = ({ profiles: own = [] }: ComposeService) =>
    own.length === 0 || active.has("*") || own.some((profile) => profile === "" || active.has(profile));
  const services = pick(project.services, (name) => isEnabled(project.services[name]!));
  return { project: { ...project, services }, disabled: all.filter((name) => !Object.hasOwn(services, name)) };
}

/** Reports whether every choice of profiles that enables `service` also enables `other`. */
export const isEnabledWith = ({ profiles = [] }: ComposeService, { profiles: others = [] }: ComposeService): boolean =>
  others.length === 0 ||
  others.includes("") ||
  (profiles.length > 0 && profiles.every((each) => others.includes(each)));

/** Returns the services and their transitive dependencies. */
export function withDependencies(project: Project, names: readonly string[]): readonly string[] {
  const found = new Set(names);
  for (const name of found) for (const other of dependenciesOf(project, name)) found.add(other);
  return [...found];
}

/** Omits optional dependencies that no profile enables. */
export const dependenciesOf = ({ services }: Project, name: string): readonly string[] =>
  Object.keys(getKey(services, name)?.depends_on ?? {}).filter((other) => Object.hasOwn(services, other));

/** Removes the networks, volumes, secrets and configs that no service uses. */
export function withoutUnusedResources({ networks, volumes, secrets, configs, ...project }: Project): Project {
  const used = (namesOf: (service: ComposeService) => readonly (string | undefined)[]) => {
    const names = new Set(Object.values(project.services).flatMap(namesOf));
    return (name: string) => names.has(name);
  };
  const sources = (list: readonly { readonly source?: string }[] = []) => list.map(({ source }) => source);
  const sections = {
    networks: pick(
      networks,
      used((service) => Object.keys(service.networks ?? {})),
    ),
    volumes: pick(
      volumes,
      used((service) => sources(service.volumes)),
    ),
    secrets: pick(
      secrets,
      used((service) => [
        ...sources(service.secrets),
        ...sources(service.build?.secrets),
        ...passwordSecretsOf(service),
      ]),
    ),
    configs: pick(
      configs,
      used((service) => sources(service.configs)),
    ),
  };
  return {
    ...project,
    ...Object.fromEntries(Object.entries(sections).filter(([, each]) => Object.keys(each).length > 0)),
  };
}

/** Returns the secrets that hold the passwords of the service's routes. The extension has not been validated yet. */
function passwordSecretsOf(service: ComposeService): readonly (string | undefined)[] {
  type Settings = {
    readonly password?: { readonly secret?: string };
    readonly paths?: Record<string, Settings>;
  } | null;
  const own = service["x-kubun"] as Settings | undefined;
  return [own, ...Object.values(own?.paths ?? {})].map((each) => each?.password?.secret);
}

const pick = <T>(record: Readonly<Record<string, T>> | undefined, isKept: (key: string) => boolean) =>
  Object.fromEntries(Object.entries(record ?? {}).filter(([key]) => isKept(key)));
