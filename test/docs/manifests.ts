/** Parses a page's YAML blocks into objects that an API server can validate. */
import type { CodeBlock } from "#scripts/docs/blocks.ts";

export interface Manifest {
  readonly location: string;
  readonly object: object;
  /** A fragment lacks required fields, so only its field names and types can be checked. */
  readonly isPart: boolean;
}

/** Configuration files look like objects, but are not sent to the API. */
const configurationGroups = /^(audit|[\w.-]+\.config)\.k8s\.io\//;

/** `versions` maps each kind to its `apiVersion`. */
export function manifestsOf(
  { location, language, marks, text }: CodeBlock,
  versions: ReadonlyMap<string, string>,
): readonly Manifest[] {
  // A block that is not run has kinds of another product.
  if (language !== "yaml" || marks.has("not-run")) return [];
  const documents = text.split(/^---\n/m).map((each) => Bun.YAML.parse(each) as { readonly apiVersion?: string });
  const [kind, ...path] = marks.get("part-of")?.split(".") ?? [];
  if (kind !== undefined) {
    const nested = path.reduceRight<object>(nest, documents[0]!) as { readonly metadata?: object };
    const object = { apiVersion: versions.get(kind), kind, ...nested, metadata: { name: "part", ...nested.metadata } };
    return [{ location, object, isPart: true }];
  }
  return documents
    .filter(({ apiVersion }) => apiVersion !== undefined && !configurationGroups.test(apiVersion))
    .map((object) => ({ location, object, isPart: false }));
}

/** `containers[]` is a list with one item. */
const nest = (inner: object, field: string): object =>
  field.endsWith("[]") ? { [field.slice(0, -2)]: [inner] } : { [field]: inner };
