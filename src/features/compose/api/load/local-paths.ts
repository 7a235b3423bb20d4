/** Checks the paths in a Compose file, which may depend on the user's environment. Pure. */
import { isAbsolute, relative, sep } from "node:path";
import { getKey } from "#lib/base/index.ts";
import type { Diagnostics } from "../diagnostics.ts";
import type { Project, YamlPath } from "../model.ts";
import type { VariableOrigins } from "./variable-origins.ts";

export interface LocalPath {
  readonly at: YamlPath;
  /** As it is written, after interpolation. */
  readonly given: string;
  readonly resolved: string;
}

interface PathScope {
  readonly directory: string;
  readonly home: string;
  readonly origins: VariableOrigins;
  readonly notes: Diagnostics;
}

/**
 * @param variables the names of the variables in the path
 * @returns whether the path moves with the checkout, as `./data` and `${PWD}/data` do
 */
export function checkLocalPath(
  { at, given, resolved }: LocalPath,
  variables: readonly string[],
  { directory, home, origins, notes }: PathScope,
): { readonly isRelative: boolean } {
  const isInProject = isWithinDirectory(resolved, directory);
  const isWrittenRelative = !/^[/~]/.test(given) && !isAbsolute(given);
  const isMount = at[0] === "volumes" || (at[0] === "services" && at[2] === "volumes");
  const personal = variables.find(
    (name) =>
      Object.hasOwn(origins.shell, name) || (!Object.hasOwn(origins.stored, name) && isWithinDirectory(resolved, home)),
  );
  const cause = given.startsWith("~") ? "your home directory" : personal && `your variable ${personal}`;
  const isRelative = isWrittenRelative || (isInProject && cause !== undefined);
  if (isMount && cause !== undefined && !(isWrittenRelative && !Object.hasOwn(origins.shell, personal!)))
    notes.warn(
      at,
      `this path depends on ${cause}, so another user or sudo may mount something other than ${resolved}; write the path out`,
    );
  return { isRelative };
}

/** Returns the sources of the writable bind mounts. */
export const writablePathsOf = ({ services, volumes = {} }: Project): readonly string[] =>
  Object.values(services)
    .flatMap((service) => service.volumes ?? [])
    .filter(({ read_only: isReadOnly }) => !isReadOnly)
    .flatMap(({ type, source = "" }) => {
      const { o, device } = getKey(volumes, source)?.driver_opts ?? {};
      return (type === "bind" ? source : o?.includes("bind") && device) || [];
    });

/** Returns a relative path with forward slashes, which is the same on every operating system. */
export const portablePath = (directory: string, path: string): string => relative(directory, path).replaceAll(sep, "/");

/** A directory counts as below itself. Across Windows drives, `relative` returns an absolute path. */
export function isWithinDirectory(path: string, directory: string): boolean {
  const relativePath = portablePath(directory, path);
  return !/^\.\.(\/|$)/.test(relativePath) && !isAbsolute(relativePath);
}
