/** The paths and operations of a resource, derived from its definition. */
import type { ResourceDefinition, Subresource, Verb } from "../kinds/resource-definition.ts";
import type { GroupVersionKind } from "../types/meta.v1.ts";
import { type Scalar, resolveStructType, typeOfKind } from "../schema/index.ts";
import type { OpenApiMethod, OpenApiOperation, OpenApiParameter, PathItem, OpenApiSchema } from "./dialect.ts";
import type { SchemaCollector } from "./schemas.ts";

/** Returns a path such as `api/v1` or `apis/apps/v1`. */
export const groupVersionPath = ({ group, version }: { readonly group: string; readonly version: string }): string =>
  group === "" ? `api/${version}` : `apis/${group}/${version}`;

const protobuf = "application/vnd.kubernetes.protobuf";
const customTypes = ["application/json", "application/yaml"];
export const builtInMediaTypes: readonly string[] = [...customTypes, protobuf];
const watchTypes = [...builtInMediaTypes, "application/json;stream=watch", `${protobuf};stream=watch`];
const anyType = ["*/*"];
const patchTypes = [
  "application/json-patch+json",
  "application/merge-patch+json",
  "application/strategic-merge-patch+json",
  "application/apply-patch+yaml",
];

const query = (name: string, type: OpenApiParameter["type"], description: string): OpenApiParameter => ({
  name,
  in: "query",
  type,
  description,
});
const inPath = (name: string, description: string): OpenApiParameter => ({
  name,
  in: "path",
  type: "string",
  description,
});

const pretty = query("pretty", "string", "If 'true', the output is indented.");
const dryRun = query("dryRun", "string", "'All': the request is processed completely, but nothing is stored.");
const fieldManager = query("fieldManager", "string", "Name of the manager that makes the change.");
const fieldValidation = query(
  "fieldValidation",
  "string",
  "How unknown and duplicate fields are handled: 'Ignore', 'Warn' (the default) or 'Strict'.",
);
const resourceVersion = query("resourceVersion", "string", "Resource version that the response must have.");
const listParameters = [
  query("labelSelector", "string", "Restricts the list by labels."),
  query("fieldSelector", "string", "Restricts the list by fields."),
  query("limit", "integer", "Maximum number of objects in the response. Continue returns the others."),
  query("continue", "string", "Token from the metadata of the previous response, to get the next objects."),
  resourceVersion,
  query("resourceVersionMatch", "string", "How resourceVersion is used: 'Exact' or 'NotOlderThan'."),
  query("sendInitialEvents", "boolean", "Begin the stream with all existing objects."),
  query("timeoutSeconds", "integer", "Maximum duration of the request."),
];
const watchParameters = [
  query("watch", "boolean", "Stream changes instead of returning a list."),
  query("allowWatchBookmarks", "boolean", "Also send bookmarks."),
];
const deleteParameters = [
  dryRun,
  query("gracePeriodSeconds", "integer", "Grace period in seconds; 0 deletes immediately."),
  query("ignoreStoreReadErrorWithClusterBreakingPotential", "boolean", "Also delete an object that cannot be read."),
  query("orphanDependents", "boolean", "Deprecated form of the propagationPolicy 'Orphan'."),
  query("propagationPolicy", "string", "How dependents are deleted: 'Orphan', 'Background' or 'Foreground'."),
];
const writeParameters = [dryRun, fieldManager, fieldValidation];
const patchParameters = [
  ...writeParameters,
  query("force", "boolean", "Whether to take ownership of fields of other managers. Only for apply patches."),
];

const namespaceParameter = inPath("namespace", "Namespace of the object.");
const nameParameter = (kind: string): OpenApiParameter => inPath("name", `Name of the ${kind}.`);

export function openApiPathsOf(resource: ResourceDefinition, schemas: SchemaCollector): Record<string, PathItem> {
  const root = `/${groupVersionPath(resource)}`;
  const scope = resource.namespaced ? `${root}/namespaces/{namespace}` : root;
  const parameters = resource.namespaced ? [namespaceParameter] : [];
  const named = [nameParameter(resource.kind), ...parameters];
  const builder = new OperationBuilder(resource, schemas);
  const item = `${scope}/${resource.plural}/{name}`;
  const paths: Record<string, PathItem> = {};
  const add = (path: string, own: readonly OpenApiParameter[], operations: Operations): void => {
    if (Object.keys(operations).length > 0) paths[path] = { parameters: own, operations };
  };
  add(`${scope}/${resource.plural}`, [...parameters, pretty], builder.collection());
  add(item, [...named, pretty], builder.item());
  for (const subresource of resource.subresources) {
    const path = `${item}/${subresource.name}`;
    if (subresource.kind.endsWith("Options")) add(path, named, builder.connect(subresource));
    else add(path, [...named, pretty], builder.subresource(subresource));
    if (subresource.name === "proxy") {
      add(
        `${path}/{path}`,
        [...named, inPath("path", "Path at the target.")],
        builder.connect(subresource, "WithPath"),
      );
    }
  }
  if (resource.namespaced && resource.verbs.includes("list")) {
    add(`${root}/${resource.plural}`, [pretty], { get: builder.list("ForAllNamespaces") });
  }
  return paths;
}

type Operations = Partial<Record<OpenApiMethod, OpenApiOperation>>;

interface OperationParts extends Omit<OpenApiOperation, "id" | "tag" | "kind" | "consumes" | "results" | "parameters"> {
  readonly verb: string;
  readonly suffix?: string;
  readonly kind?: GroupVersionKind;
  readonly parameters?: readonly OpenApiParameter[];
  readonly consumes?: readonly string[];
  readonly results?: readonly string[];
}

class OperationBuilder {
  readonly #resource: ResourceDefinition;
  readonly #schemas: SchemaCollector;
  readonly #kind: GroupVersionKind;
  readonly #object: OpenApiSchema;

  constructor(resource: ResourceDefinition, schemas: SchemaCollector) {
    this.#resource = resource;
    this.#schemas = schemas;
    this.#kind = { group: resource.group, kind: resource.kind, version: resource.version };
    this.#object = schemas.object(resource);
  }

  collection(): Operations {
    const operations: Operations = {};
    if (this.#has("list")) operations.get = this.list("");
    if (this.#has("create")) operations.post = this.#create("", this.#kind, this.#object);
    if (this.#has("deletecollection")) operations.delete = this.#deleteCollection();
    return operations;
  }

  list(suffix: string): OpenApiOperation {
    return this.#operation({
      verb: "list",
      action: "list",
      suffix,
      parameters: [...listParameters, ...watchParameters],
      results: this.#isCustom ? customTypes : watchTypes,
      result: this.#schemas.list(this.#resource),
    });
  }

  item(): Operations {
    const operations = this.#readAndWrite(this.#resource.verbs, "", this.#kind, this.#object);
    if (this.#has("delete")) operations.delete = this.#delete();
    return operations;
  }

  subresource(subresource: Subresource): Operations {
    if (subresource.name === "log") return { get: this.#log() };
    const group = subresource.group ?? this.#resource.group;
    const version = subresource.version ?? this.#resource.version;
    const kind = { group, kind: subresource.kind, version };
    const suffix = upperFirst(subresource.name);
    const type = typeOfKind(kind);
    const object = type ? this.#schemas.ref(type) : this.#object;
    const operations = this.#readAndWrite(subresource.verbs, suffix, this.#isCustom ? this.#kind : kind, object);
    if (subresource.verbs.includes("create")) operations.post = this.#create(suffix, kind, object);
    return operations;
  }

  /** Streams (exec, attach, port-forward, proxy) are strings in OpenAPI. */
  connect({ name, kind }: Subresource, ending = ""): Operations {
    const methods: readonly OpenApiMethod[] =
      name === "proxy" ? ["get", "put", "post", "delete", "options", "head", "patch"] : ["get", "post"];
    const parts = {
      action: "connect",
      suffix: `${upperFirst(name)}${ending}`,
      kind: { ...this.#kind, kind },
      parameters: parametersOf(kind),
      results: anyType,
      result: { type: "string" },
    };
    return Object.fromEntries(
      methods.map((method) => [method, this.#operation({ ...parts, verb: `connect${upperFirst(method)}` })]),
    );
  }

  #log(): OpenApiOperation {
    return this.#operation({
      verb: "read",
      action: "get",
      suffix: "Log",
      parameters: parametersOf("PodLogOptions"),
      results: ["text/plain", ...builtInMediaTypes],
      result: { type: "string" },
    });
  }

  #readAndWrite(verbs: readonly Verb[], suffix: string, kind: GroupVersionKind, object: OpenApiSchema): Operations {
    const operations: Operations = {};
    const common = { suffix, kind, result: object };
    if (verbs.includes("get")) {
      const parameters = this.#isCustom ? [resourceVersion] : [];
      operations.get = this.#operation({ ...common, verb: "read", action: "get", parameters });
    }
    if (verbs.includes("update")) {
      const write = { parameters: writeParameters, body: { schema: object }, creates: true };
      operations.put = this.#operation({ ...common, ...write, verb: "replace", action: "put" });
    }
    if (verbs.includes("patch")) {
      operations.patch = this.#operation({
        ...common,
        verb: "patch",
        action: "patch",
        parameters: patchParameters,
        consumes: this.#isCustom ? patchTypes.filter((type) => !type.includes("strategic")) : patchTypes,
        body: { schema: this.#schemas.patch() },
        creates: !this.#isCustom,
      });
    }
    return operations;
  }

  #create(suffix: string, kind: GroupVersionKind, object: OpenApiSchema): OpenApiOperation {
    const parts = { verb: "create", action: "post", suffix, kind, parameters: writeParameters };
    return this.#operation({ ...parts, body: { schema: object }, result: object, creates: true, accepts: true });
  }

  #delete(): OpenApiOperation {
    return this.#operation({
      verb: "delete",
      action: "delete",
      parameters: deleteParameters,
      body: this.#deleteOptions(),
      result: this.#resource.returnsDeleted ? this.#object : this.#schemas.ref("meta/v1.Status"),
      accepts: true,
    });
  }

  #deleteCollection(): OpenApiOperation {
    const parts = { verb: "deleteCollection", action: "deletecollection", result: this.#schemas.ref("meta/v1.Status") };
    if (this.#isCustom) return this.#operation({ ...parts, parameters: [...listParameters, ...watchParameters] });
    return this.#operation({
      ...parts,
      parameters: [...listParameters, ...deleteParameters],
      body: this.#deleteOptions(),
    });
  }

  #deleteOptions(): OpenApiOperation["body"] {
    return { schema: this.#schemas.ref("meta/v1.DeleteOptions"), optional: true };
  }

  #operation({ verb, suffix = "", ...parts }: OperationParts): OpenApiOperation {
    return {
      kind: this.#kind,
      parameters: [],
      consumes: this.#isCustom ? customTypes : anyType,
      results: this.#isCustom ? customTypes : builtInMediaTypes,
      ...parts,
      id: operationId(this.#resource, verb, suffix),
      tag: `${openApiTagOf(this.#resource.group)}_${camelCase(this.#resource.version)}`,
    };
  }

  /**
   * Upstream generates paths for custom resources with different code than for built-in kinds, and generated clients
   * depend on the differences.
   */
  get #isCustom(): boolean {
    return this.#resource.custom !== undefined;
  }

  #has(verb: Verb): boolean {
    return this.#resource.verbs.includes(verb);
  }
}

/** Returns the fields of an options kind as query parameters. Time fields are omitted, as upstream. */
function parametersOf(kind: string): readonly OpenApiParameter[] {
  const fields = [...resolveStructType(`core/v1.${kind}`).fields.values()];
  return fields.flatMap(({ name, type }) => {
    const value = type.kind === "list" ? type.element : type;
    const parameterType = value.kind === "scalar" ? parameterTypes[value.scalar] : undefined;
    if (parameterType === undefined || name === "apiVersion" || name === "kind") return [];
    return [query(name, parameterType, `The option '${name}' of the stream.`)];
  });
}

const parameterTypes: Readonly<Partial<Record<Scalar, OpenApiParameter["type"]>>> = {
  string: "string",
  bool: "boolean",
  int32: "integer",
  int64: "integer",
};

/**
 * Returns an id such as `listCoreV1NamespacedPod`, `deleteAppsV1CollectionNamespacedDeployment` or
 * `connectCoreV1PostNamespacedPodExec`.
 */
function operationId(resource: ResourceDefinition, verb: string, suffix: string): string {
  const [, main, rest] = /^([a-z]+)(.*)$/.exec(verb)!;
  const home = `${upperFirst(openApiTagOf(resource.group))}${upperFirst(camelCase(resource.version))}`;
  const scope = resource.namespaced && suffix !== "ForAllNamespaces" ? "Namespaced" : "";
  return `${main}${home}${upperFirst(camelCase(`${rest}${scope}${resource.kind}${suffix}`))}`;
}

/** Turns `rbac.authorization.k8s.io` into `rbacAuthorization`, and `cert-manager.io` into `certManagerIo`. */
export const openApiTagOf = (group: string): string => camelCase(group.replace(/\.k8s\.io$/, "") || "core");

const camelCase = (name: string): string =>
  name.replaceAll(/(?:^\d|[.-])+(.)/g, (_, next: string) => next.toUpperCase());

export const upperFirst = (text: string): string => text.replace(/^./, (first) => first.toUpperCase());
