/** Reads the YAML file of `--config`. */
import { parseStrictYamlDocuments } from "#api/index.ts";
import type { YamlNode } from "#lib/yaml/index.ts";
import { readUserText } from "#lib/base/io.ts";
import { ConfigError } from "../config-error.ts";
import { nodeFlags, settingKey } from "../flags/flags.ts";
import type { NodeFlag } from "../flags/node-flag.ts";
import type { NodeSettings } from "../node-config.ts";

const flagByKey = new Map(Object.values<NodeFlag>(nodeFlags).map((flag) => [settingKey(flag), flag]));

/** Throws a ConfigError that includes the path if the file is invalid. */
export function readConfigFile(path: string, text = readText(path)): NodeSettings {
  const settings = readYamlMap(path, text, keepText);
  for (const [key, value] of Object.entries(settings)) {
    const flag = flagByKey.get(key);
    if (flag === undefined) throw new ConfigError(`${path}: unknown setting ${JSON.stringify(key)}; ${hintFor(key)}`);
    if (typeof value === "string") continue;
    const pairs = flag.readList ? pairsOf(value) : undefined;
    if (pairs) {
      settings[key] = pairs;
      continue;
    }
    const isTextList = Array.isArray(value) && value.every((each) => typeof each === "string");
    if (flag.readList && !isTextList) throw new ConfigError(`${path}: ${key} must be a list of strings`);
    const isPlain = typeof value === "number" || typeof value === "boolean";
    if (!flag.readList && !isPlain) throw new ConfigError(`${path}: ${key} must be a string or a number`);
  }
  return settings as NodeSettings;
}

/** YAML would read `1.10` as 1.1, `007` as 7 and `no` as false. Only a switch keeps that meaning. */
function keepText(node: YamlNode, isTop = true): YamlNode {
  if (node.type === "scalar")
    return node.isPlain && !/^(|~|null)$/.test(node.text) ? { ...node, isPlain: false } : node;
  if (node.type === "sequence") return { ...node, items: node.items.map((item) => keepText(item, false)) };
  const pairs = node.pairs.map(({ key, value }) => {
    const name = key.type === "scalar" ? key.text : "";
    const isSwitch = isTop && flagByKey.get(name)?.flag.includes("<") === false;
    if (name === "<<") return { key, value: keepText(value, isTop) };
    return isSwitch ? { key, value } : { key: keepText(key), value: keepText(value, false) };
  });
  return { ...node, pairs };
}

/** `evictionHard: { memory.available: 100Mi }` is the same as a list with `memory.available=100Mi`. */
function pairsOf(value: unknown): readonly string[] | undefined {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return undefined;
  const entries = Object.entries(value);
  if (!entries.every(([, each]) => typeof each === "string" || typeof each === "number")) return undefined;
  return entries.map(([name, each]) => `${name}=${each}`);
}

function hintFor(key: string): string {
  const keys = [...flagByKey.keys()];
  const meant = keys.find((each) => each.toLowerCase() === key.replaceAll(/[-_]/g, "").toLowerCase());
  return meant ? `did you mean ${meant}?` : `valid settings are ${keys.join(", ")}`;
}

/** Reads a file with a single YAML mapping. An empty file is an empty mapping. */
export function readYamlMap(
  path: string,
  text = readText(path),
  convert = (root: YamlNode) => root,
): Record<string, unknown> {
  let documents: readonly unknown[];
  try {
    documents = parseStrictYamlDocuments(text, convert);
  } catch (error) {
    const why = (error as Error).message.replace(/^.*?yaml: /, "");
    throw new ConfigError(`${path} is not valid YAML: ${why}`, { cause: error });
  }
  const [document = {}] = documents;
  if (document === null) return {};
  if (typeof document !== "object" || Array.isArray(document) || documents.length > 1) {
    throw new ConfigError(`${path}: expected one map of settings, such as "nodeName: edge-1"`);
  }
  return document as Record<string, unknown>;
}

function readText(path: string): string {
  try {
    return readUserText(path);
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    const why = code === "ENOENT" ? "does not exist" : `cannot be read: ${message}`;
    throw new ConfigError(`the configuration file ${path} ${why}`, { cause: error });
  }
}
