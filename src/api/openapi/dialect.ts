/**
 * The differences between OpenAPI v2 and v3. The same code (paths.ts, schemas.ts) builds both, and uses a Dialect to
 * write each version.
 */
import type { GroupVersionKind } from "../types/meta.v1.ts";

export type OpenApiSchema = Record<string, unknown>;

export interface OpenApiDialect {
  reference(componentName: string): OpenApiSchema;
  /**
   * Returns the schema of a field or element. Other keywords may be added. `typeText` is the description of the type,
   * for a field without description.
   */
  property(reference: OpenApiSchema, typeText?: string): OpenApiSchema;
  readonly quantity: OpenApiSchema;
  readonly intOrString: OpenApiSchema;
  /** False for v2, because old clients would apply the defaults. */
  readonly hasDefaults: boolean;
  /** False for v2, which has no keywords for alternatives, null and undeclared fields. */
  readonly hasAllKeywords: boolean;
  pathItem(item: PathItem): OpenApiSchema;
  document(parts: OpenApiDocumentParts): OpenApiSchema;
}

export interface OpenApiDocumentParts {
  readonly version: string;
  readonly paths: Readonly<Record<string, OpenApiSchema>>;
  readonly schemas: Readonly<Record<string, OpenApiSchema>>;
}

export interface PathItem {
  readonly parameters: readonly OpenApiParameter[];
  readonly operations: Readonly<Partial<Record<OpenApiMethod, OpenApiOperation>>>;
}

export type OpenApiMethod = "get" | "put" | "post" | "delete" | "patch" | "head" | "options";

export interface OpenApiOperation {
  readonly id: string;
  readonly tag: string;
  /** The value of `x-kubernetes-action`. */
  readonly action?: string;
  readonly kind?: GroupVersionKind;
  readonly parameters: readonly OpenApiParameter[];
  /** OpenAPI v2 lists these media types even for an operation without a body. */
  readonly consumes: readonly string[];
  readonly body?: { readonly schema: OpenApiSchema; readonly optional?: boolean };
  readonly results: readonly string[];
  readonly result: OpenApiSchema;
  /** Whether the operation can return 201 as well as 200. */
  readonly creates?: boolean;
  /** Whether the operation can also return 202. */
  readonly accepts?: boolean;
}

export interface OpenApiParameter {
  readonly name: string;
  readonly in: "query" | "path";
  readonly type: "string" | "integer" | "boolean";
  readonly description: string;
}

/** Returns the responses of an operation. `ok` describes a success. */
export function operationResponsesOf({ creates, accepts }: OpenApiOperation, ok: OpenApiSchema): OpenApiSchema {
  return {
    "200": { description: "OK", ...ok },
    ...(creates ? { "201": { description: "Created", ...ok } } : {}),
    ...(accepts ? { "202": { description: "Accepted", ...ok } } : {}),
    "401": { description: "Unauthorized" },
  };
}

export function vendorExtensionsOf({ action, kind }: OpenApiOperation): OpenApiSchema {
  return {
    ...(action === undefined ? {} : { "x-kubernetes-action": action }),
    ...(kind === undefined ? {} : { "x-kubernetes-group-version-kind": kind }),
  };
}

export function pathOperationsOf(item: PathItem, write: (operation: OpenApiOperation) => OpenApiSchema): OpenApiSchema {
  return Object.fromEntries(Object.entries(item.operations).map(([method, operation]) => [method, write(operation)]));
}
