/** Runs the admission plugins in order: first every `admit`, then every `validate` on the final object. */
import type { AdmissionPlugin, AdmissionRequest, AdmissionSettings, PluginConfiguration } from "./plugin.ts";
import { Reinvocation } from "./reinvocation.ts";

export class AdmissionChain {
  #plugins: readonly AdmissionPlugin[];

  /** All plugins are enabled until `configure` is called. */
  constructor(plugins: readonly AdmissionPlugin[]) {
    this.#plugins = plugins;
  }

  /** Drops disabled plugins and configures the rest. Throws on an invalid name or configuration. */
  async configure(settings: AdmissionSettings): Promise<void> {
    this.#plugins = enabledPlugins(this.#plugins, settings);
    for (const plugin of this.#plugins) await configure(plugin, settings.configurations?.get(plugin.name));
  }

  async admit(request: AdmissionRequest): Promise<void> {
    const reinvocation = new Reinvocation();
    await this.#admitOnce(request, reinvocation);
    if (!reinvocation.isWanted) return;
    reinvocation.isSecondRound = true;
    await this.#admitOnce(request, reinvocation);
  }

  async #admitOnce(request: AdmissionRequest, reinvocation: Reinvocation): Promise<void> {
    for (const plugin of this.#plugins) {
      if (plugin.admit && isFor(plugin, request)) await plugin.admit(request, reinvocation);
    }
  }

  async validate(request: AdmissionRequest): Promise<void> {
    for (const plugin of this.#plugins) {
      if (plugin.validate && isFor(plugin, request)) await plugin.validate(request);
    }
    for (const plugin of this.#plugins) {
      if (plugin.recheck && isFor(plugin, request)) await plugin.recheck(request);
    }
  }

  /** Reports whether admission has the same result for every object that differs from this one only in its name. */
  isReusable(request: AdmissionRequest): boolean {
    const forAnyName = { ...request, isForAnyName: true };
    return this.#plugins.every((plugin) => plugin.isReusable || !isFor(plugin, forAnyName));
  }
}

function isFor(plugin: AdmissionPlugin, request: AdmissionRequest): boolean {
  return plugin.operations.includes(request.operation) && plugin.matches(request);
}

const withoutConfiguration: PluginConfiguration = {
  document: undefined,
  reviewServer: (path) => Promise.reject(new Error(`no kubeconfig ${path}`)),
  readManifests: async () => [],
};

async function configure(plugin: AdmissionPlugin, given: PluginConfiguration | undefined): Promise<void> {
  const { name } = plugin;
  if (plugin.configure === undefined && given !== undefined) {
    throw new Error(`the admission plugin ${name} has no configuration`);
  }
  try {
    await plugin.configure?.(given ?? withoutConfiguration);
  } catch (error) {
    if (given !== undefined) {
      throw new Error(`configuration of the admission plugin ${name}: ${(error as Error).message}`, { cause: error });
    }
    const where = "in the file of --admission-control-config-file";
    throw new Error(`the admission plugin ${name} needs a configuration ${where}`, { cause: error });
  }
}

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
