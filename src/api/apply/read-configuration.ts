/** Reads the body of an apply request: a partial object in YAML or JSON. */
import { decodeText, isJsonObject, type JsonObject, parseJson, TextError } from "#lib/base/index.ts";
import { DecodeError } from "../codec/errors.ts";
import { countKeys } from "../codec/json-scan.ts";
import { countKeysOf } from "../codec/read-object.ts";
import { parseYaml, type YamlDocument } from "../codec/yaml.ts";
import { badRequest } from "../meta/status.ts";

export interface ParsedApplyConfiguration {
  readonly object: JsonObject;
  /** Describes the first duplicate key, which only strict field validation rejects. */
  readonly problem: string | undefined;
  readonly warning: YamlDocument["warning"];
}

/** Throws a 400 error if the body is not a YAML or JSON object. */
export function parseApplyConfiguration(bytes: Uint8Array): ParsedApplyConfiguration {
  try {
    const text = decodeText(bytes, "the document");
    const { value, problems, warning } = parseAsJson(text) ?? parseYaml(text);
    const object = value ?? {};
    if (!isJsonObject(object)) {
      const found = Array.isArray(object) ? "array" : typeof object === "boolean" ? "bool" : typeof object;
      throw new DecodeError(
        `error unmarshaling JSON: while decoding JSON: json: cannot unmarshal ${found} into Go value of type map[string]interface {}`,
      );
    }
    countKeysOf(object); // rejects excessive nesting
    return { object, warning, problem: problems[0] && `error converting YAML to JSON: ${problems[0]}` };
  } catch (error) {
    if (error instanceof DecodeError || error instanceof TextError)
      throw badRequest(`error decoding YAML: ${error.message}`);
    throw error;
  }
}

/**
 * Fast path for JSON, which most programmatic clients send. Returns undefined on syntax errors and duplicate keys, so
 * that the YAML parser reports them.
 */
function parseAsJson(text: string): YamlDocument | undefined {
  if (!text.startsWith("{")) return undefined;
  try {
    const value = parseJson(text);
    return countKeys(text) === countKeysOf(value) ? { value, problems: [] } : undefined;
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}
