/** The paths and operations of a resource, derived from its definition. */
import { shortGroup } from "../meta/object.ts";
import type { ResourceDefinition, Subresource, Verb } from "../kinds/resource-definition.ts";
import type { GroupVersionKind } from "../types/meta.v1.ts";
import { typeOfKind } from "../schema/index.ts";
import type { Method, Operation, Parameter, PathItem, Schema } from "./dialect.ts";
import type { SchemaCollector } from "./schemas.ts";

/** Returns a path such as `api/v1` or `apis/apps/v1`. */
export const groupVersionPath = ({ group, version }: { readonly group: string; readonly version: string }): string =>
  group === "" ? `api/${version}` : `apis/${group}/${version}`;

const bodyTypes = ["application/json", "application/yaml", "application/vnd.kubernetes.protobuf"];
export const resultTypes: readonly string[] = ["application/json", "application/yaml"];
const watchTypes = [...resultTypes, "application/json;stream=watch"];
const patchTypes = [
  "application/json-patch+json",
  "application/merge-patch+json",
  "application/strategic-merge-patch+json",
  "application/apply-patch+yaml",
];

const query = (name: string, type: Parameter["type"], description: string): Parameter => ({
  name,
  in: "query",
  type,
  description,
});
const inPath = (name: string, description: string): Parameter => ({ name, in: "path", type: "string", description });

const pretty = query("pretty", "string", "If 'true', the output is indented.");
const dryRun = query("dryRun", "string", "'All': the request is processed completely, but nothing is stored.");
const fieldManager = query("fieldManager", "string", "Name of the manager that makes the change.");
const fieldValidation = query(
  "fieldValidation",
  "string",
  "How unknown and duplicate fields are handled: 'Ignore', 'Warn' (the default) or 'Strict'.",
);
const listParameters = [
  query("labelSelector", "string", "Restricts the list by labels."),
  query("fieldSelector", "string", "Restricts the list by fields."),
  query("limit", "integer", "Maximum number of objects in the response. Continue returns the others."),
  query("continue", "string", "Token from the metadata of the previous response, to get the next objects."),
  query("resourceVersion", "string", "Resource version that the response must have."),
  query("resourceVersionMatch", "string", "How resourceVersion is used: 'Exact' or 'NotOlderThan'."),
  query("timeoutSeconds", "integer", "Maximum duration of the request."),
];
const watchParameters = [
  query("watch", "boolean", "Stream changes instead of returning a list."),
  query("allowWatchBookmarks", "boolean", "Also send bookmarks."),
  query("sendInitialEvents", "boolean", "Begin the stream with all existing objects."),
];
const deleteParameters = [
  dryRun,
  query("gracePeriodSeconds", "integer", "Time for a graceful termination; 0 deletes at once."),
  query("propagationPolicy", "string", "How dependents are deleted: 'Orphan', 'Background' or 'Foreground'."),
];
const writeParameters = [dryRun, fieldManager, fieldValidation];
const patchParameters = [
  ...writeParameters,
  query("force", "boolean", "Whether to take ownership of fields of other managers. Only for apply patches."),
];

const namespaceParameter = inPath("namespace", "Namespace of the object.");
const nameParameter = (kind: string): Parameter => inPath("name", `Name of the ${kind}.`);

export function pathsOf(resource: ResourceDefinition, schemas: SchemaCollector): Record<string, PathItem> {
  const root = `/${groupVersionPath(resource)}`;
  const scope = resource.namespaced ? `${root}/namespaces/{namespace}` : root;
  const parameters = [...(resource.namespaced ? [namespaceParameter] : []), pretty];
  const builder = new OperationBuilder(resource, schemas);
  const item = `${scope}/${resource.plural}/{name}`;
  const paths: Record<string, PathItem> = {};
  const add = (path: string, own: readonly Parameter[], operations: Operations): void => {
    if (Object.keys(operations).length > 0) paths[path] = { parameters: own, operations };
  };
  add(`${scope}/${resource.plural}`, parameters, builder.collection());
  add(item, [nameParameter(resource.kind), ...parameters], builder.item());
  for (const subresource of resource.subresources) {
    const name = nameParameter(resource.kind);
    add(`${item}/${subresource.name}`, [name, ...parameters], builder.subresource(subresource));
  }
  if (resource.namespaced && resource.verbs.includes("list")) {
    add(`${root}/${resource.plural}`, [pretty], { get: builder.list("ForAllNamespaces") });
  }
  return paths;
}

type Operations = Partial<Record<Method, Operation>>;

interface OperationParts extends Omit<Operation, "id" | "tag" | "kind" | "results" | "parameters"> {
  readonly verb: string;
  readonly suffix?: string;
  readonly kind?: GroupVersionKind;
  readonly parameters?: readonly Parameter[];
  readonly results?: readonly string[];
}

class OperationBuilder {
  readonly #resource: ResourceDefinition;
  readonly #schemas: SchemaCollector;
  readonly #kind: GroupVersionKind;
  readonly #object: Schema;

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
    if (this.#has("deletecollection")) {
      const parameters = [...listParameters, ...deleteParameters];
      operations.delete = this.#delete("deleteCollection", "deletecollection", parameters);
    }
    return operations;
  }

  list(suffix: string): Operation {
    const canWatch = this.#has("watch");
    return this.#operation({
      verb: "list",
      action: "list",
      suffix,
      parameters: [...listParameters, ...(canWatch ? watchParameters : [])],
      results: canWatch ? watchTypes : resultTypes,
      result: this.#schemas.list(this.#resource),
    });
  }

  item(): Operations {
    const operations = this.#readAndWrite(this.#resource.verbs, "", this.#kind, this.#object);
    if (this.#has("delete")) operations.delete = this.#delete("delete", "delete", deleteParameters);
    return operations;
  }

  subresource(subresource: Subresource): Operations {
    const group = subresource.group ?? this.#resource.group;
    const version = subresource.version ?? this.#resource.version;
    const kind = { group, kind: subresource.kind, version };
    const suffix = upperFirst(subresource.name);
    const isParent = subresource.kind === this.#resource.kind && group === this.#resource.group;
    const type = isParent ? undefined : typeOfKind(kind);
    if ((!type && !isParent) || subresource.kind.endsWith("Options")) return this.#connect(subresource, suffix, kind);
    const object = type ? this.#schemas.ref(type) : this.#object;
    const operations = this.#readAndWrite(subresource.verbs, suffix, kind, object);
    if (subresource.verbs.includes("create")) operations.post = this.#create(suffix, kind, object);
    return operations;
  }

  /** Streams (exec, log, port-forward, proxy) are strings in OpenAPI. */
  #connect(subresource: Subresource, suffix: string, kind: GroupVersionKind): Operations {
    const connect = (verb: string): Operation =>
      this.#operation({ verb, action: "connect", suffix, kind, results: ["*/*"], result: { type: "string" } });
    return {
      ...(subresource.verbs.includes("get") ? { get: connect("connectGet") } : {}),
      ...(subresource.verbs.includes("create") ? { post: connect("connectPost") } : {}),
    };
  }

  #readAndWrite(verbs: readonly Verb[], suffix: string, kind: GroupVersionKind, object: Schema): Operations {
    const operations: Operations = {};
    const common = { suffix, kind, result: object };
    const write = { ...common, parameters: writeParameters, creates: true };
    if (verbs.includes("get")) operations.get = this.#operation({ ...common, verb: "read", action: "get" });
    if (verbs.includes("update")) {
      const body = { types: this.#bodyTypes, schema: object };
      operations.put = this.#operation({ ...write, verb: "replace", action: "put", body });
    }
    if (verbs.includes("patch")) {
      const body = { types: this.#patchTypes, schema: this.#schemas.patch() };
      operations.patch = this.#operation({
        ...write,
        parameters: patchParameters,
        verb: "patch",
        action: "patch",
        body,
      });
    }
    return operations;
  }

  #create(suffix: string, kind: GroupVersionKind, object: Schema): Operation {
    const parts = { verb: "create", action: "post", suffix, kind, parameters: writeParameters };
    return this.#operation({
      ...parts,
      body: { types: this.#bodyTypes, schema: object },
      result: object,
      creates: true,
    });
  }

  #delete(verb: string, action: string, parameters: readonly Parameter[]): Operation {
    const body = { types: bodyTypes, schema: this.#schemas.ref("meta/v1.DeleteOptions"), optional: true };
    return this.#operation({ verb, action, parameters, body, result: this.#schemas.ref("meta/v1.Status") });
  }

  #operation({ verb, suffix = "", ...parts }: OperationParts): Operation {
    return {
      kind: this.#kind,
      parameters: [],
      results: resultTypes,
      ...parts,
      id: operationId(this.#resource, verb, suffix),
      tag: `${shortGroup(this.#resource.group)}_${this.#resource.version}`,
    };
  }

  /** Custom resources have no protobuf encoding and no strategic merge patch. */
  get #bodyTypes(): readonly string[] {
    return this.#resource.custom ? resultTypes : bodyTypes;
  }

  get #patchTypes(): readonly string[] {
    return this.#resource.custom ? patchTypes.filter((type) => !type.includes("strategic")) : patchTypes;
  }

  #has(verb: Verb): boolean {
    return this.#resource.verbs.includes(verb);
  }
}

/**
 * Returns an id such as `listCoreV1NamespacedPod`, `deleteAppsV1CollectionNamespacedDeployment` or
 * `connectCoreV1PostNamespacedPodExec`.
 */
function operationId(resource: ResourceDefinition, verb: string, suffix: string): string {
  const [, main, rest] = /^([a-z]+)(.*)$/.exec(verb)!;
  const home = `${upperFirst(shortGroup(resource.group))}${upperFirst(resource.version)}`;
  const scope = resource.namespaced && suffix !== "ForAllNamespaces" ? "Namespaced" : "";
  return `${main}${home}${rest}${scope}${resource.kind}${suffix}`;
}

export const upperFirst = (text: string): string => text.replace(/^./, (first) => first.toUpperCase());
