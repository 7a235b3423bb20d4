/** Validates a file against the Compose Specification's JSON schema, and turns the errors into readable messages. */
import { type OutputUnit, type Schema, Validator } from "@cfworker/json-schema";
import { getKey, isJsonObject, type JsonObject, lookupTable } from "#lib/base/index.ts";
import schema from "./compose-spec.json" with { type: "json" };
import type { YamlPath } from "../model.ts";
import type { Diagnostics } from "../diagnostics.ts";

let validator: Validator | undefined;

const { container_spec: container, workload_spec: workload, service } = schema.$defs;

/** All valid keys of a service. */
export const serviceKeys: readonly string[] = [container, workload, service].flatMap(({ properties }) =>
  Object.keys(properties),
);

/** Error keywords that only summarize other errors. */
const summaries: ReadonlySet<string> = new Set(
  "properties patternProperties additionalProperties unevaluatedProperties items $ref oneOf anyOf allOf".split(" "),
);

export function validateComposeFile(value: JsonObject, notes: Diagnostics): void {
  // Copy the schema, because the validator mutates it.
  validator ??= new Validator(JSON.parse(JSON.stringify(schema, withoutUniqueItems)) as Schema, {
    shortCircuit: false,
  });
  const all = validator.validate(value).errors.filter((error) => !summaries.has(error.keyword) && !isBystander(error));
  for (const [location, errors] of Map.groupBy(all, ({ instanceLocation }) => instanceLocation)) {
    // If a value has the type of one of the schema's alternatives, the real error is reported deeper inside the value.
    if (all.some(({ instanceLocation }) => instanceLocation.startsWith(`${location}/`))) continue;
    notes.reject(pathOf(value, location), describe(errors));
  }
  notes.check();
}

/** Docker Compose accepts duplicate list items and deduplicates them. */
const withoutUniqueItems = (key: string, value: unknown): unknown => (key === "uniqueItems" ? undefined : value);

/** One invalid value in a service makes the validator report all of the service's other keys as unknown. */
function isBystander({ keyword, instanceLocation }: OutputUnit): boolean {
  const key = /^#\/services\/[^/]+\/([^/]+)$/.exec(instanceLocation)?.[1] ?? "";
  return keyword === "false" && (serviceKeys.includes(key) || key.startsWith("x-"));
}

function describe(errors: readonly OutputUnit[]): string {
  // The validator also reports a known key with an invalid value as an additional property.
  const known = errors.filter(({ keyword }) => keyword !== "false");
  if (known.length === 0) return "the Compose Specification has no such key here";
  const other = known.find(({ keyword }) => keyword !== "type");
  if (other) return other.error.replace(/^(Instance|String)/, "the value").replace(/\.$/, "");
  const types = known.flatMap(({ error }) => error.split("Expected")[1]?.match(/\w+/g) ?? []);
  return `the value must be ${[...new Set(types)].map((type) => typeWords[type] ?? type).join(" or ")}`;
}

const typeWords = lookupTable<string>({
  object: "a mapping",
  array: "a list",
  string: "a string",
  number: "a number",
  integer: "a whole number",
  boolean: "true or false",
  null: "empty",
});

/** `location` is a JSON pointer in URI fragment form (RFC 6901 §6). */
function pathOf(root: unknown, location: string): YamlPath {
  let value = root;
  return location
    .split("/")
    .slice(1)
    .map((part) => {
      const key = decodeURIComponent(part).replaceAll("~1", "/").replaceAll("~0", "~");
      const step = Array.isArray(value) ? Number(key) : key;
      value = isJsonObject(value) ? getKey(value, key) : (value as unknown[])[Number(key)];
      return step;
    });
}
