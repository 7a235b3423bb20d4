/** Declares a kind in the group `kubun.dev`: a resource reference for clients, and a CRD for the API server. */
import type { KubeObject, Manifest } from "../meta/object.ts";
import type {
  CustomResourceColumnDefinition,
  CustomResourceDefinition,
  JSONSchemaProps,
} from "../types/apiextensions.v1.ts";

const group = "kubun.dev";
const version = "v1alpha1";

export interface BundledKindOptions {
  readonly kind: string;
  readonly plural: string;
  readonly shortNames?: readonly string[];
  readonly namespaced: boolean;
  readonly description: string;
  /** Printer columns in addition to Name and Age. */
  readonly columns: readonly CustomResourceColumnDefinition[];
  readonly spec: JSONSchemaProps;
  readonly status?: JSONSchemaProps;
}

export interface BundledKind<T extends KubeObject> {
  readonly reference: Pick<BundledKindOptions, "kind" | "plural" | "namespaced"> & {
    readonly group: string;
    readonly version: string;
    /** Phantom field that carries the object type. Never set. */
    readonly object?: T;
  };
  readonly definition: Manifest<CustomResourceDefinition>;
}

export function defineBundledKind<T extends KubeObject>(options: BundledKindOptions): BundledKind<T> {
  const { kind, plural, shortNames, namespaced, description, columns, spec, status } = options;
  const names = { kind, plural, singular: kind.toLowerCase(), listKind: `${kind}List` };
  const served = {
    name: version,
    served: true,
    storage: true,
    ...(status && { subresources: { status: {} } }),
    additionalPrinterColumns: [...columns, { name: "Age", type: "date", jsonPath: ".metadata.creationTimestamp" }],
    schema: { openAPIV3Schema: { ...objectProperty({ spec, ...(status && { status }) }, ["spec"]), description } },
  };
  return {
    reference: { group, version, kind, plural, namespaced },
    definition: {
      metadata: { name: `${plural}.${group}` },
      spec: {
        group,
        names: shortNames ? { ...names, shortNames: [...shortNames] } : names,
        scope: namespaced ? "Namespaced" : "Cluster",
        versions: [served],
      },
    },
  };
}

export const stringProperty: JSONSchemaProps = { type: "string" };

/** The maximum ensures that the value decodes as a number, not a bigint. */
export const countProperty: JSONSchemaProps = { type: "integer", minimum: 0, maximum: Number.MAX_SAFE_INTEGER };

export const describedStringProperty = (description: string): JSONSchemaProps => ({ ...stringProperty, description });

export const arrayProperty = (items: JSONSchemaProps): JSONSchemaProps => ({ type: "array", items });

/** `what` is the object with its article, such as `a move`. */
export const immutableSpecRule = (what: string): JSONSchemaProps => ({
  "x-kubernetes-validations": [{ rule: "self == oldSelf", message: `the spec of ${what} cannot change` }],
});

export const objectProperty = (properties: Record<string, JSONSchemaProps>, required?: string[]): JSONSchemaProps => ({
  type: "object",
  ...(required && { required }),
  properties,
});

export const conditionsProperty: JSONSchemaProps = {
  type: "array",
  items: objectProperty(
    {
      type: stringProperty,
      status: stringProperty,
      reason: stringProperty,
      message: stringProperty,
      lastTransitionTime: stringProperty,
    },
    ["type", "status"],
  ),
};

export const readyColumn: CustomResourceColumnDefinition = {
  name: "Ready",
  type: "string",
  jsonPath: '.status.conditions[?(@.type=="Ready")].status',
};
