/**
 * Descriptions of types and fields. They are not in the repository: scripts/build-descriptions.ts writes them from
 * @kubernetes/client-node to a file that Git ignores, and the bundler includes the file in the binary. Without the
 * file, OpenAPI documents have no descriptions.
 */
import { indexLinesByName } from "../data/lines.ts";

export interface TypeDescription {
  readonly name: string;
  readonly text?: string;
  readonly fields: Readonly<Record<string, string>>;
}

let lines: ReadonlyMap<string, string> | undefined;

export function describeType(name: string): TypeDescription | undefined {
  lines ??= indexLinesByName(descriptionsText());
  const line = lines.get(name);
  return line === undefined ? undefined : (JSON.parse(line) as TypeDescription);
}

/** Uses `require`, because importing a missing file would be a bundler error. */
export function descriptionsText(): string {
  try {
    const loaded = require("../data/descriptions.generated.txt") as string | { readonly default: string };
    return typeof loaded === "string" ? loaded : loaded.default;
  } catch {
    return "";
  }
}
