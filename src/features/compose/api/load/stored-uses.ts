/** Keeps stored variables from deciding what runs or is read on the user's machine (decision 0216). Pure. */
import { getKey, type JsonObject } from "#lib/base/index.ts";
import type { SourceLocator } from "../diagnostics.ts";
import type { Project, YamlPath } from "../model.ts";

/** A use of a variable whose value would be different without the stored variables. */
export interface StoredUse {
  readonly at: YamlPath;
  readonly name: string;
}

export interface BuildRestrictions {
  /** Why no image may be built. They apply to all services, because one can inherit another's `build`. */
  readonly errors: readonly string[];
  /** Services whose image name comes from the cluster. As a local tag, it could replace any of the user's images. */
  readonly untagged: readonly string[];
}

/** @param project before its build arguments without a value are filled in */
export function buildRestrictionsOf(
  project: Project,
  interpolated: readonly StoredUse[],
  { isStored, locate }: { readonly isStored: (name: string) => boolean; readonly locate: SourceLocator },
): BuildRestrictions {
  const services = Object.entries(project.services);
  const secrets = services.flatMap(([, { build }]) => build?.secrets ?? []);
  const passed = services.flatMap(([service, { build }]) =>
    Object.entries(build?.args ?? {})
      .filter(([name, value]) => value === null && isStored(name))
      .map(([name]) => ({ name, at: ["services", service, "build", "args"] })),
  );
  const controlsBuild = ({ at: [section, owner, key, field] }: StoredUse) => {
    if (section === "services") return key === "extends" || (key === "build" && field !== "labels");
    return section === "include" || (section === "secrets" && secrets.some(({ source }) => source === owner));
  };
  const errors = [...interpolated.filter(controlsBuild), ...passed].map(
    ({ at, name }) =>
      `${locate(at)}: ${at.join(".")}: the stored variable ${name} would control a build on your machine; ` +
      `check it with "agent compose env list --show-values", and set ${name} in your shell`,
  );
  const images = interpolated.filter(({ at }) => at[0] === "services" && at[2] === "image");
  return { errors: [...new Set(errors)], untagged: images.map(({ at }) => String(at[1])) };
}

/** Reports whether the text at a path of the uninterpolated file can become the name of a variable to look up. */
export function namesVariable(file: JsonObject, [section, owner, key, index]: YamlPath): boolean {
  if (key !== "environment") return false;
  if (section !== "services") return section === "secrets" || section === "configs";
  if (typeof index !== "number") return false;
  const { environment } = getKey(file["services"] as JsonObject, String(owner)) as { environment: readonly string[] };
  return !/^[^$]*=/.test(environment[index]!);
}
