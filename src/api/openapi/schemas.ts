/** The schemas of an OpenAPI document: every type that its paths reference, directly or indirectly. */
import { lookupTable } from "#lib/base/index.ts";
import { zeroScalar } from "../codec/scalars.ts";
import type { GroupVersionKind } from "../types/meta.v1.ts";
import {
  type Field,
  findType,
  kindOfType,
  type ScalarType,
  type StructType,
  type Type,
  resolveStructType,
  type TypeReference,
} from "../schema/index.ts";
import { listKindOf, type ResourceDefinition } from "../kinds/resource-definition.ts";
import { type CommonSchemas, customResourceOpenApiSchema } from "./custom.ts";
import { describeType } from "./descriptions.ts";
import type { OpenApiDialect, OpenApiSchema } from "./dialect.ts";

/** Collects the schema of every referenced type. */
export class SchemaCollector {
  readonly #dialect: OpenApiDialect;
  readonly #schemas = new Map<string, OpenApiSchema>();
  /** The group versions in which kinds such as DeleteOptions are served. */
  readonly #sharedKinds: readonly GroupVersionKind[];

  constructor(dialect: OpenApiDialect, groupVersions: readonly { readonly group: string; readonly version: string }[]) {
    this.#dialect = dialect;
    this.#sharedKinds = groupVersions.map(({ group, version }) => ({ group, version, kind: "" }));
  }

  /** Returns a reference to the schema of a type. */
  ref(of: TypeReference): OpenApiSchema {
    const type = resolveStructType(of);
    return this.#ref(type.name, () => this.#struct(type));
  }

  /** Returns a reference to the schema of a resource. */
  object(resource: ResourceDefinition): OpenApiSchema {
    const { custom } = resource;
    if (custom === undefined) return this.ref(resource.type);
    return this.#component(customName(resource), () => {
      const schema = customResourceOpenApiSchema(custom.schema(), this.#dialect, this.#common());
      return {
        ...schema,
        "x-kubernetes-group-version-kind": [kindNameOf(resource)],
        ...selectableFieldsOf(resource),
      };
    });
  }

  /** Returns a reference to the schema of the lists of a resource. */
  list(resource: ResourceDefinition): OpenApiSchema {
    if (resource.custom === undefined) {
      const listType = `${resolveStructType(resource.type).name}List`;
      return this.ref(findType(listType) ?? "meta/v1.PartialObjectMetadataList");
    }
    const kind = listKindOf(resource);
    return this.#component(customName({ ...resource, kind }), () => ({
      description: `${kind} is a list of ${resource.kind}`,
      type: "object",
      required: ["items"],
      properties: {
        ...this.#common().typeMeta,
        items: { description: `List of ${resource.plural}.`, type: "array", items: this.object(resource) },
        metadata: this.#dialect.property(this.ref("meta/v1.ListMeta")),
      },
      "x-kubernetes-group-version-kind": [{ ...kindNameOf(resource), kind }],
      ...selectableFieldsOf(resource),
    }));
  }

  #common(): CommonSchemas {
    const { apiVersion, kind } = this.#struct(resolveStructType("meta/v1.Status"))["properties"] as OpenApiSchema;
    return {
      typeMeta: { apiVersion, kind },
      metadata: () => ({ ...this.#dialect.property(this.ref("meta/v1.ObjectMeta")), description: metadataText }),
    };
  }

  patch(): OpenApiSchema {
    return this.#ref("meta/v1.Patch", () => ({
      type: "object",
      description: "The Content-Type says which kind of patch the body is.",
    }));
  }

  /** Returns the schema of the response of `/version`, which is not a kind. */
  versionInfo(): OpenApiSchema {
    const names = ["buildDate", "compiler", "gitCommit", "gitTreeState", "gitVersion", "goVersion", "major", "minor"];
    const required = [...names, "platform"];
    const optional = ["emulationMajor", "emulationMinor", "minCompatibilityMajor", "minCompatibilityMinor"];
    const properties = Object.fromEntries([...required, ...optional].map((name) => [name, { type: "string" }]));
    for (const name of required) this.#setDefault(properties[name]!, "");
    return this.#ref("version.Info", () => ({ type: "object", required, properties }));
  }

  /** Returns all schemas by component name, sorted. */
  schemas(): Record<string, OpenApiSchema> {
    return Object.fromEntries([...this.#schemas].toSorted(([a], [b]) => (a < b ? -1 : 1)));
  }

  #ref(typeName: string, build: () => OpenApiSchema): OpenApiSchema {
    return this.#component(componentName(typeName), build);
  }

  #component(name: string, build: () => OpenApiSchema): OpenApiSchema {
    if (!this.#schemas.has(name)) {
      this.#schemas.set(name, {}); // placeholder, because types can be recursive
      this.#schemas.set(name, build());
    }
    return this.#dialect.reference(name);
  }

  #struct(type: StructType): OpenApiSchema {
    const described = describeType(type.name);
    const schema: OpenApiSchema = {};
    if (described?.text !== undefined) schema["description"] = described.text;
    schema["type"] = "object";
    const required = [...type.fields.values()].filter((field) => !field.optional).map(({ name }) => name);
    if (required.length > 0) schema["required"] = required.toSorted();
    if (type.fields.size > 0) {
      schema["properties"] = Object.fromEntries(
        [...type.fields.values()]
          .toSorted((a, b) => (a.name < b.name ? -1 : 1))
          .map((field) => [field.name, this.#property(field, described?.fields[field.name])]),
      );
    }
    if (type.mapType !== undefined) schema["x-kubernetes-map-type"] = type.mapType;
    const kinds = this.#kindsOf(type);
    if (kinds.length > 0) schema["x-kubernetes-group-version-kind"] = kinds;
    return schema;
  }

  #kindsOf(type: StructType): readonly GroupVersionKind[] {
    const own = kindOfType(type);
    if (own) return [own];
    const kind = type.name.slice(type.name.indexOf(".") + 1);
    const isShared = kind === "DeleteOptions" || kind === "WatchEvent";
    if (!isShared) return type.isKind ? [{ group: "", kind, version: "v1" }] : [];
    return this.#sharedKinds.map(({ group, version }) => ({ group, kind, version }));
  }

  #property(field: Field, description: string | undefined): OpenApiSchema {
    const isMarked = field.mapType !== undefined || field.patchStrategies.length > 0;
    const schema = this.#value(field.type, description === undefined && !isMarked);
    if (description !== undefined) schema["description"] = description;
    this.#setDefault(schema, defaultOf(field));
    if (field.listType !== undefined) schema["x-kubernetes-list-type"] = field.listType;
    if (field.mapKeys.length > 0) schema["x-kubernetes-list-map-keys"] = field.mapKeys;
    if (field.mapType !== undefined) schema["x-kubernetes-map-type"] = field.mapType;
    if (field.patchMergeKey !== undefined) schema["x-kubernetes-patch-merge-key"] = field.patchMergeKey;
    if (field.patchStrategies.length > 0) schema["x-kubernetes-patch-strategy"] = field.patchStrategies.join(",");
    return schema;
  }

  /**
   * Returns a new object, to which the caller adds keywords. With `isBare`, the caller adds no description and no
   * markers.
   */
  #value(type: Type, isBare = false): OpenApiSchema {
    switch (type.kind) {
      case "scalar":
        return this.#scalar(type);
      case "list":
        return { type: "array", items: this.#element(type.element) };
      case "map":
        return { type: "object", additionalProperties: this.#element(type.value) };
      case "either":
        return this.#dialect.property(this.#ref(type.name, () => ({})));
      case "struct":
        return this.#dialect.property(this.ref(type.name), isBare ? describeType(type.name)?.text : undefined);
    }
  }

  /** An element has no keywords of its own, so a reference needs no wrapper. */
  #element(type: Type): OpenApiSchema {
    const schema = this.#value(type);
    return (schema["allOf"] as readonly OpenApiSchema[] | undefined)?.[0] ?? schema;
  }

  #setDefault(schema: OpenApiSchema, value: unknown): void {
    if (value !== undefined && this.#dialect.hasDefaults) schema["default"] = value;
  }

  #scalar(type: ScalarType): OpenApiSchema {
    const component = COMPONENTS[type.scalar];
    if (component) return this.#dialect.property(this.#ref(component.name, () => component.schema(this.#dialect)));
    const schema: OpenApiSchema = { ...PLAIN[type.scalar] };
    if (type.values) schema["enum"] = type.values;
    return schema;
  }
}

const metadataText =
  "Standard object's metadata. More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#metadata";

const PLAIN: Readonly<Partial<Record<ScalarType["scalar"], OpenApiSchema>>> = {
  string: { type: "string" },
  bool: { type: "boolean" },
  int32: { type: "integer", format: "int32" },
  int64: { type: "integer", format: "int64" },
  float64: { type: "number", format: "double" },
  bytes: { type: "string", format: "byte" },
};

interface Component {
  readonly name: string;
  schema(dialect: OpenApiDialect): OpenApiSchema;
}

const component = (name: string, schema: OpenApiSchema): Component => ({ name, schema: () => ({ ...schema }) });

/** Scalars that have their own component schema. */
const COMPONENTS: Readonly<Partial<Record<ScalarType["scalar"], Component>>> = {
  time: component("meta/v1.Time", { type: "string", format: "date-time" }),
  microTime: component("meta/v1.MicroTime", { type: "string", format: "date-time" }),
  duration: component("meta/v1.Duration", { type: "string" }),
  fieldsV1: component("meta/v1.FieldsV1", { type: "object" }),
  quantity: { name: "resource.Quantity", schema: ({ quantity }) => quantity },
  intOrString: { name: "intstr.IntOrString", schema: ({ intOrString }) => intOrString },
  rawExtension: component("runtime.RawExtension", { type: "object" }),
  json: component("apiextensions/v1.JSON", {}),
};

/** Returns the default from the markers, or else Go's zero value for fields that are always written. */
function defaultOf(field: Field): unknown {
  if (field.default !== undefined) return field.default;
  if (field.pointer) return undefined;
  if (field.type.kind === "struct") return {};
  return field.omitempty ? undefined : zeroOf(field.type);
}

function zeroOf(type: Type): unknown {
  const isPlain = type.kind === "scalar" && PLAIN[type.scalar] !== undefined && type.scalar !== "bytes";
  return isPlain ? zeroScalar(type.scalar) : undefined;
}

function selectableFieldsOf({ custom }: ResourceDefinition): OpenApiSchema {
  const fields = custom?.selectableFields.map((fieldPath) => ({ fieldPath })) ?? [];
  return fields.length > 0 ? { "x-kubernetes-selectable-fields": fields } : {};
}

const kindNameOf = ({ group, version, kind }: GroupVersionKind): GroupVersionKind => ({ group, version, kind });

/** Turns `stable.example.com/v1` and `CronTab` into `com.example.stable.v1.CronTab`. */
const customName = ({ group, version, kind }: GroupVersionKind): string =>
  [...group.split(".").toReversed(), version, kind].join(".");

/** Returns the component name of a type, from its package upstream: `core/v1.Pod` becomes `io.k8s.api.core.v1.Pod`. */
export function componentName(typeName: string): string {
  const dot = typeName.indexOf(".");
  const home = typeName.slice(0, dot);
  const kind = typeName.slice(dot + 1);
  return `${HOMES[home] ?? `io.k8s.api.${home.replace("/", ".")}`}.${kind}`;
}

const HOMES = lookupTable<string>({
  "meta/v1": "io.k8s.apimachinery.pkg.apis.meta.v1",
  resource: "io.k8s.apimachinery.pkg.api.resource",
  intstr: "io.k8s.apimachinery.pkg.util.intstr",
  runtime: "io.k8s.apimachinery.pkg.runtime",
  version: "io.k8s.apimachinery.pkg.version",
  "apiextensions/v1": "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1",
  "apiregistration/v1": "io.k8s.kube-aggregator.pkg.apis.apiregistration.v1",
  "metrics/v1beta1": "io.k8s.metrics.pkg.apis.metrics.v1beta1",
});
