/**
 * Parses CNI network configurations, and selects the one that connects pods. Pure.
 *
 * @see https://www.cni.dev/docs/spec/#section-1-network-configuration-format
 */
import * as v from "valibot";
import { errorMessage } from "#lib/base/index.ts";
import { decodeJson, type Infer } from "#lib/base/schema/index.ts";

/** In ascending order. */
export const cniVersions = ["0.1.0", "0.2.0", "0.3.0", "0.3.1", "0.4.0", "1.0.0", "1.1.0"] as const;
export type CniVersion = (typeof cniVersions)[number];

export const isCniVersionAtLeast = (version: CniVersion, minimum: CniVersion): boolean =>
  cniVersions.indexOf(version) >= cniVersions.indexOf(minimum);

export const builtInPluginType = "kubun";

/** Sorts after Multus's `00-multus.conf`, and before the files of other plugins, because CRI runtimes use the first. */
export const builtInConflistName = "01-kubun.conflist";

/** Version 0.4.0 is the newest that containerd 1.5 and the reference plugins 0.9 support. */
export const builtInConflistText = `${JSON.stringify({ cniVersion: "0.4.0", name: "kubun", plugins: [{ type: builtInPluginType }] }, undefined, 2)}\n`;

/** Both names end up in paths. */
const nameSchema = v.pipe(v.string(), v.regex(/^[A-Za-z0-9][\w.-]*$/, "must be a plain file name"));

const cniPluginConfigSchema = v.looseObject({
  type: nameSchema,
  capabilities: v.optional(v.record(v.string(), v.boolean())),
});
export type PluginConfig = Infer<typeof cniPluginConfigSchema>;

export const configListSchema = v.object({
  name: nameSchema,
  cniVersion: v.picklist(cniVersions),
  plugins: v.array(cniPluginConfigSchema),
});
export type ConfigList = Infer<typeof configListSchema>;

const cniConfigFileSchema = v.looseObject({
  name: nameSchema,
  cniVersion: v.optional(v.string()),
  cniVersions: v.optional(v.array(v.string())),
  loadOnlyInlinedPlugins: v.optional(v.boolean()),
  plugins: v.optional(v.array(cniPluginConfigSchema)),
});

export interface ConfigFile {
  /** Relative to the configuration directory. A file in a subdirectory adds a plugin to the network of that name. */
  readonly name: string;
  readonly text: string;
}

export type CniSelection =
  /** Only kubun's plugin is configured, so no process is needed. */
  | { readonly type: "in-process" }
  | { readonly type: "plugins"; readonly file: string; readonly list: ConfigList }
  | { readonly type: "invalid"; readonly file: string; readonly reason: string }
  | { readonly type: "missing" };

export interface CniConfiguration {
  readonly selection: CniSelection;
  /** Files that were written for the other kind of pod network, and therefore have no effect. */
  readonly ignored: readonly string[];
  /** The plugins that new pods get, such as `["kubun", "bandwidth"]`. Empty unless `selection` has plugins. */
  readonly pluginTypes: readonly string[];
}

/**
 * Selects the first file, in alphabetical order, that fits the cluster's pod network. With the built-in network, a file
 * fits if it includes or delegates to kubun's plugin. Otherwise, a file fits if it does not.
 *
 * If that file is invalid, no other is tried, because pods would start without a plugin that may protect them.
 */
export function selectCniConfiguration(files: readonly ConfigFile[], hasBuiltInNetwork: boolean): CniConfiguration {
  const candidates = files
    .filter(({ name, text }) => !name.includes("/") && !(name === builtInConflistName && text === builtInConflistText))
    .toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const fits = (file: ConfigFile) => usesOwnPlugin(file) === hasBuiltInNetwork;
  const ignored = candidates.filter((file) => !fits(file)).map(({ name }) => name);
  const first = candidates.find(fits);
  const without = (selection: CniSelection) => ({ selection, ignored, pluginTypes: [] });
  if (first === undefined) return without({ type: hasBuiltInNetwork ? "in-process" : "missing" });
  try {
    const list = parseConfigList(first, files);
    const own = [...(hasBuiltInNetwork ? [builtInPluginType] : []), ...list.plugins.map(({ type }) => type)];
    // Multus delegates to a network in its own file or in another.
    const delegated = own.some((type) => type.startsWith("multus")) ? candidates.filter(fits).flatMap(typesIn) : [];
    const pluginTypes = [...new Set([...own, ...delegated])];
    return { selection: { type: "plugins", file: first.name, list }, ignored, pluginTypes };
  } catch (error) {
    return without({ type: "invalid", file: first.name, reason: errorMessage(error) });
  }
}

const typesIn = ({ text }: ConfigFile): readonly string[] =>
  Array.from(text.matchAll(/"type"\s*:\s*"([\w.-]+)"/g), ([, type]) => type!);

/**
 * Matches the text, so that a file with a syntax error is still recognized. Multus names its default network either
 * inline, or in `clusterNetwork` by name or path.
 */
const usesOwnPlugin = (file: ConfigFile): boolean =>
  file.name === builtInConflistName ||
  typesIn(file).includes(builtInPluginType) ||
  /"clusterNetwork"\s*:\s*"(kubun|[^"]*\/01-kubun\.conflist)"/.test(file.text);

function parseConfigList({ name: fileName, text }: ConfigFile, files: readonly ConfigFile[]): ConfigList {
  const file = decodeJson(cniConfigFileSchema, text, fileName);
  const named = [file.cniVersion || "0.1.0", ...(file.cniVersions ?? [])];
  const cniVersion = cniVersions.findLast((each) => named.includes(each));
  if (cniVersion === undefined)
    throw new Error(`${fileName} needs CNI version ${named.join(" or ")}; kubun supports up to ${cniVersions.at(-1)}`);
  const { name } = file;
  if (!fileName.endsWith(".conflist"))
    return { name, cniVersion, plugins: [decodeJson(cniPluginConfigSchema, text, fileName)] };
  const added = files
    .filter((each) => !file.loadOnlyInlinedPlugins && each.name.startsWith(`${name}/`))
    .toSorted((a, b) => (a.name < b.name ? -1 : 1))
    .map((each) => decodeJson(cniPluginConfigSchema, each.text, each.name));
  const plugins = [...(file.plugins ?? []), ...added];
  if (plugins.length === 0) throw new Error(`${fileName} lists no plugins`);
  return { name, cniVersion, plugins };
}

export interface PluginInput {
  /** Values by capability name. A plugin receives those that it declares. */
  readonly capabilityArguments: Readonly<Record<string, unknown>>;
  readonly previousResult?: unknown;
}

/** Returns the JSON that a plugin reads from its standard input. */
export function pluginStdinFor(list: ConfigList, plugin: PluginConfig, input: PluginInput): string {
  const { capabilities = {}, ...config } = plugin;
  const declared = Object.entries(input.capabilityArguments).filter(
    ([name, value]) => capabilities[name] === true && value !== undefined,
  );
  return JSON.stringify({
    ...config,
    // Multus passes arguments on only for the capabilities that it finds here.
    ...(plugin.capabilities && { capabilities }),
    name: list.name,
    cniVersion: list.cniVersion,
    ...(declared.length > 0 && { runtimeConfig: Object.fromEntries(declared) }),
    prevResult: input.previousResult,
  });
}
