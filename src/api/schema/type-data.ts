/**
 * The generated type data, one JSON line per type. Each line is parsed on first use: indexing takes a few hundred
 * microseconds at startup, whereas parsing all lines would take milliseconds.
 */
import { indexLinesByName } from "../data/lines.ts";
import text from "../data/kubernetes-types.jsonl" with { type: "text" };

export interface FieldData {
  readonly name: string;
  readonly type: string;
  readonly number?: number;
  readonly inline?: true;
  readonly optional?: true;
  readonly required?: true;
  readonly omitempty?: true;
  readonly patchMergeKey?: string;
  readonly patchStrategy?: string;
  readonly listType?: string;
  readonly mapKeys?: readonly string[];
  readonly mapType?: string;
  readonly default?: unknown;
  /** The field's feature gate, if upstream disables it by default. */
  readonly gate?: string;
}

export interface TypeData {
  readonly name: string;
  /** The underlying type of a named non-struct type. */
  readonly type?: string;
  /** Whether protobuf wraps this named list in a message. */
  readonly nullable?: true;
  /** Whether `values` lists all allowed values. */
  readonly closed?: true;
  readonly values?: readonly string[];
  readonly mapType?: string;
  readonly fields?: readonly FieldData[];
}

export interface PackageData {
  /** For example, `rbac/v1`. */
  readonly package: string;
  /** For example, `rbac.authorization.k8s.io`. */
  readonly group: string;
  readonly version: string;
}

const PACKAGE_PREFIX = '{"package":"';

const lines = indexLinesByName(text);

/** The whole file, for hashes that must change with it. */
export const typeDataText = text;
export const apiPackages: readonly PackageData[] = readPackages();
export const typeNames = (): IterableIterator<string> => lines.keys();

export function typeData(name: string): TypeData | undefined {
  const line = lines.get(name);
  return line === undefined ? undefined : (JSON.parse(line) as TypeData);
}

/** Reads the package lines, which form one block near the start of the file. */
function readPackages(): readonly PackageData[] {
  const block = text.slice(text.indexOf(PACKAGE_PREFIX), text.indexOf("\n", text.lastIndexOf(PACKAGE_PREFIX)));
  return block.split("\n").map((line) => JSON.parse(line) as PackageData);
}
