/**
 * Where a Compose file may use stored variables. Anyone who may edit the namespace controls them, so they supply only
 * values inside containers, and routes' host names and passwords. Pure.
 */
import { getKey, type JsonObject } from "#lib/base/index.ts";
import { ComposeError } from "../diagnostics.ts";
import type { Environment, Project, StringMapping, YamlPath } from "../model.ts";
import type { Variables } from "./interpolate.ts";

/** A variable is stored if its value would be different without the stored variables. */
export interface Environments {
  readonly environment: Environment;
  /** What `environment` would be without the stored variables. */
  readonly localEnvironment: Environment;
}

export const isStoredIn = ({ environment, localEnvironment }: Environments, name: string): boolean =>
  getKey(environment, name) !== getKey(localEnvironment, name);

export const describeMisuse = (name: string): string =>
  `the stored variable ${name} cannot be used here, because stored variables supply only values inside containers, ` +
  `host names and passwords; set ${name} in your shell, or give it the same value in .env`;

/** Reports whether the variable `name` may be stored where the text at `at` in the uninterpolated `file` uses it. */
export function mayBeStored(file: JsonObject, at: YamlPath, name: string): boolean {
  const [section, , key, field] = at;
  if (isIgnoredExtension(section)) return true;
  if (section === "configs") return key === "content";
  if (section === "volumes" && key === "driver_opts" && field === "o")
    return /^(cifs|smb3)$/.test(String(valueAt(file, [...at.slice(0, 3), "type"])));
  if (section !== "services") return false;

  switch (key) {
    case "command":
    case "entrypoint":
      return true;
    case "healthcheck":
      return field === "test";
    case "post_start":
    case "pre_stop":
      return at[4] === "command";
    case "environment":
      return keyOfEntry(file, at, name) !== undefined;
    case "labels":
      return hostLabelPattern.test(keyOfEntry(file, at, name) ?? "");
    case "deploy":
      return field === "labels" && hostLabelPattern.test(keyOfEntry(file, at, name) ?? "");
    case "x-kubun":
      return isHostUse(at) || at.at(-1) === "password";
    default:
      return isIgnoredExtension(key);
  }
}

/** Reports whether a stored variable that is allowed at `at` supplies a host name. */
export const isHostUse = ([section, , key, field]: YamlPath): boolean =>
  section === "services" &&
  (key === "x-kubun" ? field === "host" || field === "redirect_from" : key === "labels" || key === "deploy");

/** Such a key holds YAML anchors, whose aliases are checked where they are used. */
const isIgnoredExtension = (key: string | number | undefined): boolean =>
  typeof key === "string" && key.startsWith("x-") && key !== "x-kubun";

const hostLabelPattern = /^(traefik\.http\.routers\..+\.rule|caddy(_\d+)?)$/i;

const valueAt = (file: JsonObject, at: YamlPath): unknown =>
  at.reduce<unknown>((parent, step) => (parent as JsonObject)[step], file);

/** Returns the key of a mapping's entry or of a `KEY=VALUE` item, or undefined if the variable may be part of that key. */
function keyOfEntry(file: JsonObject, at: YamlPath, name: string): string | undefined {
  const last = at.at(-1);
  if (typeof last === "string") return last;
  const [, key] = /^((?:\$\{[^{}]*\}|[^={}])*)=/.exec(String(valueAt(file, at))) ?? [];
  return key?.matchAll(/\$\{?(\w+)/g).some(([, used]) => used === name) ? undefined : key;
}

/** Returns the uses of stored variables that no `${…}` shows: the values that builds and Compose itself read by name. */
export function findImplicitUses(
  { services, secrets = {} }: Project,
  environments: Environments,
): readonly { readonly at: YamlPath; readonly name: string }[] {
  const ofBuilds = Object.entries(services).flatMap(([service, { build }]) => {
    const args = Object.entries(build?.args ?? {}).flatMap(([name, value]) => (value === null ? name : []));
    const ofSecrets = (build?.secrets ?? []).flatMap(({ source }) => getKey(secrets, source)?.environment ?? []);
    return [...args, ...ofSecrets].map((name) => ({ at: ["services", service, "build"], name }));
  });
  const settings = ["COMPOSE_PROFILES", "COMPOSE_REMOVE_ORPHANS", "COMPOSE_IGNORE_ORPHANS"];
  const uses = [...ofBuilds, ...settings.map((name) => ({ at: [], name }))];
  return uses.filter(({ name }) => isStoredIn(environments, name));
}

/** Keeps `${STORED:+$TOKEN}` from reading a local value that the cluster does not know. */
export function guardBranches(
  variables: Variables,
  isStored: (name: string) => boolean,
  stored: StringMapping,
): Variables {
  const branchOn = (condition: string): Variables => ({
    ...variables,
    get(name) {
      const value = variables.get(name);
      if (value === undefined || isStored(name) || value === getKey(stored, name) || name === "COMPOSE_PROJECT_NAME")
        return value;
      throw new ComposeError(
        `the stored variable ${condition} decides whether your variable ${name} is used; set ${condition} in your shell`,
      );
    },
  });
  const guarded: Variables = { ...variables, branchOn: (name) => (isStored(name) ? branchOn(name) : guarded) };
  return guarded;
}
