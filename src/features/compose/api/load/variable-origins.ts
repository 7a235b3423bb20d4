/** Tracks where each variable comes from, and reports what makes a project depend on who loads it. Pure. */
import { getKey } from "#lib/base/index.ts";
import type { Environment, StringMapping } from "../model.ts";

/** The shell takes precedence over the stored variables, and these over the env files. */
export interface VariableOrigins {
  readonly shell: Environment;
  /** From `agent compose env`. Anyone who may edit the namespace can change them. */
  readonly stored: StringMapping;
  /** The shell and the env files, without any influence from the cluster. */
  readonly local: Environment;
}

/** These variables select the project and its services, which only local input may do. */
export const selectsProject = (name: string): boolean =>
  /^COMPOSE_(PROJECT_NAME|FILE|PATH_SEPARATOR|PROFILES|(REMOVE|IGNORE)_ORPHANS)$/.test(name);

/** Shells set these variables differently for each user or machine. */
export const isPersonalVariable = (name: string): boolean =>
  /^(HOME|PWD|PATH|USER|USERNAME|LOGNAME|UID|GID|HOSTNAME|SUDO_\w+|XDG_\w+)$/.test(name);

/** Returns warnings about the local variables that differ from the stored ones. They contain no values. */
export function describeLocalDifferences({ shell, stored, local }: VariableOrigins): readonly string[] {
  if (Object.keys(stored).length === 0) return [];
  const differing = Object.keys(local).filter((name) => !selectsProject(name) && local[name] !== getKey(stored, name));
  const { overriding, ignored, unstored } = Object.groupBy(differing.sort(), (name) => {
    if (Object.hasOwn(shell, name)) return Object.hasOwn(stored, name) ? "overriding" : "unrelated";
    return Object.hasOwn(stored, name) ? "ignored" : "unstored";
  });
  return [
    overriding && `your shell's value of ${overriding.join(", ")} differs from the stored value, and overrides it`,
    ignored &&
      `your env file's value of ${ignored.join(", ")} differs from the stored value, and is ignored; to change the stored value, run "agent compose env set"`,
    unstored &&
      `only your env file sets ${unstored.join(", ")}, so other users deploy something else; store it with "agent compose env set"`,
  ].filter((each) => each !== undefined);
}
