/** Determines which admission plugins the flags enable. Pure. */
import type { AdmissionPlugin, AdmissionSettings } from "./plugin.ts";

/** Returns the enabled plugins. Throws if a flag names an unknown plugin. */
export function enabledPlugins(
  all: readonly AdmissionPlugin[],
  { enable, disable }: Pick<AdmissionSettings, "enable" | "disable">,
): readonly AdmissionPlugin[] {
  const required = all.filter(({ isRequired }) => isRequired).map(({ name }) => name);
  const known = all.map(({ name }) => name);
  for (const name of [...enable, ...disable]) {
    if (!known.includes(name)) throw new Error(`there is no admission plugin ${name}; known are ${known.join(", ")}`);
  }
  for (const name of disable) {
    if (required.includes(name)) throw new Error(`the admission plugin ${name} cannot be disabled`);
    if (enable.includes(name)) throw new Error(`the admission plugin ${name} is both enabled and disabled`);
  }
  return all.filter(({ name, isOptional }) => !disable.includes(name) && (!isOptional || enable.includes(name)));
}
