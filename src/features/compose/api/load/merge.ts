/** Merges files, and a service with the service that it extends, following section 13 of the Compose Specification. */
import { getKey, isJsonObject, type JsonObject, lookupTable, setKey } from "#lib/base/index.ts";
import type { YamlPath } from "../model.ts";

/** A later list with one of these keys replaces the earlier one. All other lists are appended. */
const replacedLists: ReadonlySet<string> = new Set(["command", "entrypoint", "test"]);

/** Items with the same identity are merged, and the later one wins. Other items are deduplicated by equality. */
const identities = lookupTable<(item: JsonObject) => unknown>({
  volumes: (item) => item["target"],
  devices: (item) => item["target"] ?? item,
  secrets: (item) => item["target"] ?? `/run/secrets/${item["source"]}`,
  configs: (item) => item["target"] ?? `/${item["source"]}`,
  ports: (item) => [item["host_ip"] ?? "0.0.0.0", item["published"], item["target"], item["protocol"]],
  env_file: (item) => item["path"],
});

/**
 * Both inputs must be in long form, and neither is mutated. Values in `earlier` at the `replaced` paths are dropped.
 */
export function mergeComposeFiles(
  earlier: JsonObject,
  later: JsonObject,
  replaced: readonly YamlPath[] = [],
): JsonObject {
  return mergeValues(replaced.reduce(without, earlier), later, "") as JsonObject;
}

function without(value: JsonObject, [step, ...rest]: YamlPath): JsonObject {
  const { [String(step)]: inner, ...others } = value;
  if (rest.length === 0) return others;
  return isJsonObject(inner) ? { ...others, [String(step)]: without(inner, rest) } : value;
}

function mergeValues(earlier: unknown, later: unknown, key: string, parentKey = ""): unknown {
  if (Array.isArray(later)) {
    if (replacedLists.has(key) || key.startsWith("x-")) return later;
    const identityOf = (item: unknown) => JSON.stringify(isJsonObject(item) ? (identities[key]?.(item) ?? item) : item);
    const all: readonly unknown[] = [...(Array.isArray(earlier) ? earlier : []), ...later];
    return [...new Map(all.map((item) => [identityOf(item), item])).values()];
  }
  // A null network or volume adds nothing, but a null variable requests its value from the environment.
  if (later === null && isJsonObject(earlier)) return earlier;
  if (!isJsonObject(later) || parentKey === "ulimits") return later;
  const isOtherDriver =
    key === "logging" &&
    isJsonObject(earlier) &&
    (later["driver"] ?? earlier["driver"]) !== (earlier["driver"] ?? later["driver"]);
  const result = isJsonObject(earlier) && !isOtherDriver ? { ...earlier } : {};
  for (const [name, value] of Object.entries(later))
    setKey(result, name, mergeValues(getKey(result, name), value, name, key));
  return result;
}
