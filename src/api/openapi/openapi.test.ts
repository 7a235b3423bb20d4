import { describe, expect, test } from "bun:test";
import type { ResourceDefinition } from "../kinds/resource-definition.ts";
import { buildOpenApiV2, buildOpenApiV3, type OpenApiV3 } from "./index.ts";
import { componentName } from "./schemas.ts";

const allVerbs = ["create", "delete", "deletecollection", "get", "list", "patch", "update", "watch"] as const;

function resource(parts: Partial<ResourceDefinition> & Pick<ResourceDefinition, "group" | "kind" | "plural" | "type">) {
  return {
    version: "v1",
    singular: parts.kind.toLowerCase(),
    shortNames: [],
    categories: [],
    namespaced: true,
    verbs: allVerbs,
    subresources: [],
    hasGeneration: false,
    columns: [],
    ...parts,
  } satisfies ResourceDefinition;
}

const write = ["get", "patch", "update"] as const;
const resources: readonly ResourceDefinition[] = [
  resource({
    group: "",
    kind: "Pod",
    plural: "pods",
    type: "core/v1.Pod",
    subresources: [
      { name: "status", kind: "Pod", verbs: write },
      { name: "exec", kind: "PodExecOptions", verbs: ["get", "create"] },
      { name: "eviction", kind: "Eviction", group: "policy", version: "v1", verbs: ["create"] },
    ],
  }),
  resource({ group: "", kind: "Namespace", plural: "namespaces", type: "core/v1.Namespace", namespaced: false }),
  resource({
    group: "apps",
    kind: "Deployment",
    plural: "deployments",
    type: "apps/v1.Deployment",
    subresources: [{ name: "scale", kind: "Scale", group: "autoscaling", version: "v1", verbs: write }],
  }),
  resource({
    group: "authorization.k8s.io",
    kind: "SubjectAccessReview",
    plural: "subjectaccessreviews",
    type: "authorization/v1.SubjectAccessReview",
    namespaced: false,
    verbs: ["create"],
  }),
  resource({
    group: "apiextensions.k8s.io",
    kind: "CustomResourceDefinition",
    plural: "customresourcedefinitions",
    type: "apiextensions/v1.CustomResourceDefinition",
    namespaced: false,
  }),
];

interface Operation {
  readonly operationId: string;
  readonly parameters: readonly { readonly name: string; readonly in: string }[];
  readonly requestBody?: { readonly content: Record<string, { readonly schema: unknown }> };
  readonly "x-kubernetes-group-version-kind": unknown;
  readonly "x-kubernetes-action": string;
}
interface Document {
  readonly paths: Record<string, Record<string, Operation>>;
  readonly components: { readonly schemas: Record<string, { readonly properties: Record<string, object> }> };
}

const api = buildOpenApiV3(resources);
const parse = (bytes: Uint8Array): unknown => JSON.parse(new TextDecoder().decode(bytes));
const document = (path: string, from: OpenApiV3 = api): Document => parse(from.document(path)!.bytes) as Document;
const core = document("api/v1");

test("the index has a hash for each group-version, which changes with the served resources", () => {
  type Index = { readonly paths: Record<string, { readonly serverRelativeURL: string }> };
  const { paths } = parse(api.index()) as Index;
  expect(Object.keys(paths)).toEqual([
    ".well-known/openid-configuration",
    "api",
    "api/v1",
    "apis",
    "apis/apiextensions.k8s.io",
    "apis/apiextensions.k8s.io/v1",
    "apis/apps",
    "apis/apps/v1",
    "apis/authorization.k8s.io",
    "apis/authorization.k8s.io/v1",
    "openid/v1/jwks",
    "version",
  ]);
  for (const [path, { serverRelativeURL }] of Object.entries(paths)) {
    expect(serverRelativeURL).toBe(`/openapi/v3/${path}?hash=${api.document(path)!.hash}`);
  }
  expect(buildOpenApiV3(resources).document("api/v1")!.hash).toBe(api.document("api/v1")!.hash);
  expect(buildOpenApiV3(resources.slice(1)).document("api/v1")!.hash).not.toBe(api.document("api/v1")!.hash);
  expect(api.document("apis/nothing/v1")).toBeUndefined();
});

test("documents are built once", () => {
  expect(api.document("api/v1")!.bytes).toBe(api.document("api/v1")!.bytes);
});

test("every $ref resolves to a component schema", () => {
  for (const path of ["api/v1", "apis/apps/v1", "apis/authorization.k8s.io/v1", "apis/apiextensions.k8s.io/v1"]) {
    const { components, ...rest } = document(path);
    const refs = [...JSON.stringify({ components, ...rest }).matchAll(/"\$ref":"#\/components\/schemas\/([^"]+)"/g)];
    for (const [, name] of refs) expect(Object.keys(components.schemas)).toContain(name!);
  }
});

describe("OpenAPI paths", () => {
  test("exist for collections, items, subresources and all namespaces", () => {
    expect(Object.keys(core.paths)).toEqual([
      "/api/v1/",
      "/api/v1/namespaces",
      "/api/v1/namespaces/{namespace}/pods",
      "/api/v1/namespaces/{namespace}/pods/{name}",
      "/api/v1/namespaces/{namespace}/pods/{name}/eviction",
      "/api/v1/namespaces/{namespace}/pods/{name}/exec",
      "/api/v1/namespaces/{namespace}/pods/{name}/status",
      "/api/v1/namespaces/{name}",
      "/api/v1/pods",
    ]);
    expect(Object.keys(document("apis/authorization.k8s.io/v1").paths)).toEqual([
      "/apis/authorization.k8s.io/v1/",
      "/apis/authorization.k8s.io/v1/subjectaccessreviews",
    ]);
  });

  test("PATCH has the parameter fieldValidation, which kubectl looks for", () => {
    const patch = core.paths["/api/v1/namespaces/{namespace}/pods/{name}"]!["patch"]!;
    expect(patch["x-kubernetes-group-version-kind"]).toEqual({ group: "", kind: "Pod", version: "v1" });
    expect(patch.parameters.map(({ name }) => name)).toEqual(["dryRun", "fieldManager", "fieldValidation", "force"]);
    expect(Object.keys(patch.requestBody!.content)).toEqual(
      expect.arrayContaining(["application/strategic-merge-patch+json", "application/apply-patch+yaml"]),
    );
  });

  test("streaming subresources list their options as parameters", () => {
    const { parameters } = core.paths["/api/v1/namespaces/{namespace}/pods/{name}/exec"]!["get"]!;
    expect(parameters.map(({ name }) => name)).toEqual(["stdin", "stdout", "stderr", "tty", "container", "command"]);
  });

  test("operations have their kind, action and upstream's operationId", () => {
    const input = (path: string, method: string, from = core): unknown[] => {
      const operation = from.paths[path]![method]!;
      return [operation.operationId, operation["x-kubernetes-action"], operation["x-kubernetes-group-version-kind"]];
    };
    const pod = { group: "", kind: "Pod", version: "v1" };
    const pods = "/api/v1/namespaces/{namespace}/pods";
    expect(input(pods, "get")).toEqual(["listCoreV1NamespacedPod", "list", pod]);
    expect(input("/api/v1/pods", "get")).toEqual(["listCoreV1PodForAllNamespaces", "list", pod]);
    expect(input(pods, "delete")).toEqual(["deleteCoreV1CollectionNamespacedPod", "deletecollection", pod]);
    expect(input(`${pods}/{name}/status`, "put")).toEqual(["replaceCoreV1NamespacedPodStatus", "put", pod]);
    const options = { group: "", kind: "PodExecOptions", version: "v1" };
    expect(input(`${pods}/{name}/exec`, "post")).toEqual(["connectCoreV1PostNamespacedPodExec", "connect", options]);
    const eviction = { group: "policy", kind: "Eviction", version: "v1" };
    expect(input(`${pods}/{name}/eviction`, "post")).toEqual(["createCoreV1NamespacedPodEviction", "post", eviction]);
    const scale = { group: "autoscaling", kind: "Scale", version: "v1" };
    const path = "/apis/apps/v1/namespaces/{namespace}/deployments/{name}/scale";
    expect(input(path, "patch", document("apis/apps/v1"))).toEqual([
      "patchAppsV1NamespacedDeploymentScale",
      "patch",
      scale,
    ]);
  });
});

describe("OpenAPI schemas", () => {
  const schemas = core.components.schemas;

  test("x-kubernetes-group-version-kind is set on kinds, and lists every served group version for DeleteOptions", () => {
    const kinds = (name: string): unknown =>
      (schemas[name] as unknown as Record<string, unknown>)["x-kubernetes-group-version-kind"];
    expect(kinds("io.k8s.api.core.v1.PodList")).toEqual([{ group: "", kind: "PodList", version: "v1" }]);
    expect(kinds("io.k8s.apimachinery.pkg.apis.meta.v1.DeleteOptions")).toContainEqual({
      group: "apps",
      kind: "DeleteOptions",
      version: "v1",
    });
  });

  test("fields have the extensions that patches and explain need", () => {
    expect(schemas["io.k8s.api.core.v1.PodSpec"]!.properties["containers"]).toMatchObject({
      type: "array",
      items: { $ref: "#/components/schemas/io.k8s.api.core.v1.Container" },
      "x-kubernetes-list-map-keys": ["name"],
      "x-kubernetes-list-type": "map",
      "x-kubernetes-patch-merge-key": "name",
      "x-kubernetes-patch-strategy": "merge",
    });
    expect(schemas["io.k8s.api.core.v1.PodSpec"]!.properties["volumes"]).toMatchObject({
      "x-kubernetes-patch-strategy": "merge,retainKeys",
    });
    expect(schemas["io.k8s.api.core.v1.Container"]!.properties["imagePullPolicy"]).toMatchObject({
      type: "string",
      enum: ["Always", "IfNotPresent", "Never"],
    });
    expect(schemas["io.k8s.api.core.v1.Container"]).toMatchObject({ required: ["name"] });
    expect(schemas["io.k8s.api.core.v1.ContainerPort"]!.properties["containerPort"]).toMatchObject({
      type: "integer",
      format: "int32",
      default: 0,
    });
  });

  test("special scalar types have their own format", () => {
    expect(schemas).toMatchObject({
      [componentName("resource.Quantity")]: { oneOf: [{ type: "string" }, { type: "number" }] },
      [componentName("intstr.IntOrString")]: { format: "int-or-string" },
      [componentName("meta/v1.Time")]: { type: "string", format: "date-time" },
      [componentName("meta/v1.FieldsV1")]: { type: "object" },
    });
  });

  test("a field without a description falls back to its type's description in the field list", () => {
    const { properties } = schemas["io.k8s.api.core.v1.Pod"]!;
    const text = (schemas["io.k8s.api.core.v1.PodSpec"] as { readonly description?: string }).description;
    const $ref = "#/components/schemas/io.k8s.api.core.v1.PodSpec";
    // Readers ignore other keywords beside a $ref.
    if (text !== undefined) expect(properties["spec"]).toMatchObject({ $ref, description: text });
    // But they must read the extensions for patches.
    const { strategy } = document("apis/apps/v1").components.schemas["io.k8s.api.apps.v1.DeploymentSpec"]!.properties;
    expect(strategy).toMatchObject({
      allOf: [{ $ref: "#/components/schemas/io.k8s.api.apps.v1.DeploymentStrategy" }],
      "x-kubernetes-patch-strategy": "retainKeys",
    });
    expect(strategy).not.toHaveProperty("description");
  });

  test("can be recursive", () => {
    const { components } = document("apis/apiextensions.k8s.io/v1");
    const props = "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.JSONSchemaProps";
    // The form depends on whether descriptions were built.
    const { not } = components.schemas[props]!.properties;
    expect(JSON.stringify(not)).toContain(`"$ref":"#/components/schemas/${props}"`);
  });
});

describe("OpenAPI v2", () => {
  const v2 = buildOpenApiV2(resources);
  type Keywords = Readonly<Record<string, unknown>>;
  type V2Operation = { operationId: string; parameters?: Keywords[]; consumes: string[]; responses: Keywords };
  interface V2 {
    readonly paths: Record<string, Record<string, V2Operation>>;
    readonly definitions: Record<string, { readonly properties: Record<string, Keywords> }>;
    readonly parameters: Record<string, Keywords>;
  }
  const whole = parse(v2.json()) as V2;
  const methods = ["get", "put", "post", "delete", "patch"];

  test("contains the operations and types of all OpenAPI v3 documents", () => {
    const paths = [...Object.keys((parse(api.index()) as { paths: object }).paths)].map((path) => document(path));
    const ids = (items: Record<string, Record<string, { operationId: string }>>) =>
      Object.entries(items).flatMap(([path, item]) =>
        methods.flatMap((method) => (item[method] ? [`${path} ${method} ${item[method].operationId}`] : [])),
      );
    expect(ids(whole.paths).sort()).toEqual(paths.flatMap((each) => ids(each.paths)).sort());
    const names = new Set(paths.flatMap(({ components }) => Object.keys(components.schemas)));
    expect(Object.keys(whole.definitions).sort()).toEqual([...names].sort());
    expect(new Set(ids(whole.paths).map((id) => id.split(" ")[2])).size).toBe(ids(whole.paths).length);
  });

  test("every $ref resolves and has no sibling type or alternatives", () => {
    const visit = (value: unknown): void => {
      if (typeof value !== "object" || value === null) return;
      const { $ref, type } = value as Keywords;
      if (typeof $ref === "string") {
        const [, section, name] = $ref.split("/");
        expect((whole as unknown as Record<string, Keywords>)[section!]).toHaveProperty([name!]);
        expect(type).toBeUndefined();
      }
      Object.values(value).forEach(visit);
    };
    visit(whole);
    expect(JSON.stringify(whole)).not.toMatch(/"(allOf|oneOf|anyOf)":\[/);
  });

  test("bodies are parameters, and common parameters are shared", () => {
    const patch = whole.paths["/api/v1/namespaces/{namespace}/pods/{name}"]!["patch"]!;
    expect(patch.parameters).toEqual([
      {
        name: "body",
        in: "body",
        required: true,
        schema: { $ref: "#/definitions/io.k8s.apimachinery.pkg.apis.meta.v1.Patch" },
      },
      ...["dryRun", "fieldManager", "fieldValidation", "force"].map((name) => ({ $ref: `#/parameters/${name}` })),
    ]);
    expect(patch.consumes).toContain("application/merge-patch+json");
    expect(whole.parameters["fieldValidation"]).toMatchObject({ name: "fieldValidation", in: "query", type: "string" });
    expect(whole.parameters["namespace"]).toMatchObject({ in: "path", required: true });
  });

  test("scalars have the OpenAPI v2 format, without defaults", () => {
    const { definitions } = whole;
    expect(definitions).toMatchObject({
      [componentName("resource.Quantity")]: { type: "string" },
      [componentName("intstr.IntOrString")]: { type: "string", format: "int-or-string" },
    });
    expect(definitions["io.k8s.api.core.v1.PodSpec"]!.properties["containers"]).toMatchObject({
      items: { $ref: "#/definitions/io.k8s.api.core.v1.Container" },
      "x-kubernetes-patch-merge-key": "name",
    });
    expect(definitions["io.k8s.api.core.v1.ContainerPort"]!.properties["protocol"]).not.toHaveProperty("default");
  });

  test("each custom resource group is a separate part, which is rebuilt only when it changes", () => {
    const known = new Map();
    const custom = (group: string, id: string) => {
      const more = { id, listKind: "ThingList", selectableFields: [], schema: () => ({ type: "object" }) };
      const names = { group, plural: "things", kind: "Thing" };
      return { ...resources[0]!, ...names, custom: more } as unknown as ResourceDefinition;
    };
    const build = (...others: ResourceDefinition[]) => buildOpenApiV2([...resources, ...others], "v1", known);
    const before = build(custom("a.example.com", "1"), custom("b.example.com", "1"));
    const after = build(custom("a.example.com", "1"), custom("b.example.com", "2"));
    const isKept = after.parts.map((part, index) => part === before.parts[index]);
    expect(isKept).toEqual([...isKept.slice(1).fill(true), false]);
    expect(after.hash).not.toBe(before.hash);
    const { paths, definitions } = parse(after.json()) as V2;
    for (const group of ["a", "b"]) {
      const { get } = paths[`/apis/${group}.example.com/v1/namespaces/{namespace}/things/{name}`]!;
      expect(get!.operationId).toBe(`read${group.toUpperCase()}ExampleComV1NamespacedThing`);
      expect(definitions).toHaveProperty([`com.example.${group}.v1.Thing`]);
    }
    expect(
      new TextDecoder().decode(after.json()).match(/"io.k8s.apimachinery.pkg.apis.meta.v1.Status":/g),
    ).toHaveLength(1);
    expect(after.protobuf().length).toBeGreaterThan(v2.protobuf().length);
  });

  test("its hash changes with the served resources", () => {
    expect(buildOpenApiV2(resources).hash).toBe(v2.hash);
    expect(buildOpenApiV2(resources.slice(1)).hash).not.toBe(v2.hash);
  });
});

test("a lowercase kind is capitalized in operation IDs", () => {
  const { paths } = document("api/v1", buildOpenApiV3([{ ...resources[0]!, kind: "postgresql" }]));
  expect(paths["/api/v1/pods"]!["get"]!.operationId).toBe("listCoreV1PostgresqlForAllNamespaces");
});
