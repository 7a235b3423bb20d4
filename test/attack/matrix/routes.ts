/** Every route of the API server and the kubelet, taken from the lists that serve them: the rows of the matrix. */
import { type Draft, resources } from "#api/index.ts";
import type { CustomResourceDefinition } from "#api/types/apiextensions.v1.ts";
import { virtualResources } from "#apiserver/handlers/unstored-kinds.ts";
import { loadedImagesRoutes } from "#apiserver/handlers/loaded-images.ts";
import { batchResource } from "#apiserver/handlers/write/batch.ts";
import type { CertificateUser } from "#apiserver/index.ts";
import { createNonResourcePaths, type NonResourcePathsOptions } from "#apiserver/non-resource-paths.ts";
import { clusterRoutes } from "#cluster/api/routes.ts";
import { monitoringRoutes } from "#features/monitoring/apiserver/index.ts";
import { registryRoutes } from "#features/registry/server/repositories.ts";
import { type AttackedServer, attackerNamespace } from "../api-server.ts";
import { createKubelet, matrixCrds, objectName } from "./cluster.ts";

export interface Route {
  readonly section: "resources" | "paths" | "cluster API" | "registry" | "monitoring" | "kubelet";
  readonly name: string;
  readonly verb: string;
  /** Sends a request that changes nothing. */
  readonly send: (user: CertificateUser | undefined) => Promise<Response>;
}

export async function allRoutes(api: AttackedServer): Promise<readonly Route[]> {
  const ofApi = (section: Route["section"]) => (route: string) =>
    pathRoute(section, route, (request, user) => api.server.handle(request, user));
  const kubelet = createKubelet(api);
  const ofKubelet = (route: string) =>
    pathRoute("kubelet", route, (request, user) =>
      kubelet.handle(request, user && { type: "user", publicKey: "", ...user }),
    );
  const paths = createNonResourcePaths({ checks: [] } as unknown as NonResourcePathsOptions).routes;
  const registry = registryRoutes.map((route) => route.replace(/ (.*)/, " /v2/:repository/$1/:id"));
  const ofNamespace = registry.map((route) => route.replace("/v2/", "/v2/ns/:namespace/"));
  return [
    ...(await Promise.all(servedResources().map((each) => resourceRoutes(api, each)))).flat(),
    ...paths.map(ofApi("paths")),
    ...clusterRoutes.map(ofApi("cluster API")),
    ...["GET /v2/", ...registry, ...ofNamespace, ...loadedImagesRoutes].map(ofApi("registry")),
    ...monitoringRoutes.map(ofApi("monitoring")),
    ...kubelet.routes.flatMap(withEachMethod).map(ofKubelet),
  ];
}

const withEachMethod = (route: string): readonly string[] =>
  route.startsWith("ALL ")
    ? ["GET", "POST", "PUT", "PATCH", "DELETE"].map((each) => route.replace("ALL", each))
    : [route];

function pathRoute(
  section: Route["section"],
  route: string,
  handle: (request: Request, user: CertificateUser | undefined) => Promise<Response>,
): Route {
  const [method = "", name = ""] = route.split(" ");
  const url = `https://matrix${name.replace(/(?<=\/(ns|images|monitoring\/namespaces)\/):namespace/, attackerNamespace).replaceAll(/:[^/]+|\*/g, objectName)}`;
  return { section, name, verb: method, send: (user) => handle(new Request(url, { method }), user) };
}

interface Resource {
  readonly group: string;
  readonly version: string;
  readonly plural: string;
  readonly namespaced: boolean;
  readonly verbs: readonly string[];
  readonly subresources: readonly { readonly name: string; readonly verbs: readonly string[] }[];
}

const allVerbs = ["get", "list", "watch", "create", "update", "patch", "delete", "deletecollection"];

/** Permissions do not depend on the version, so each resource appears once. */
function servedResources(): readonly Resource[] {
  const batch = {
    ...batchResource,
    plural: batchResource.resource,
    namespaced: false,
    verbs: ["create"],
    subresources: [],
  };
  const all = [
    ...resources,
    ...virtualResources.map(({ definition }) => definition),
    ...matrixCrds.map(resourceOf),
    batch,
  ];
  const byName = new Map<string, Resource>(all.map((each) => [`${each.group}/${each.plural}`, each]));
  return [...byName.keys()].toSorted().map((name) => byName.get(name)!);
}

function resourceOf({ spec: { group, names, scope, versions } }: Draft<CustomResourceDefinition>): Resource {
  const { name: version, subresources = {} } = versions[0]!;
  return {
    group,
    version,
    plural: names.plural,
    namespaced: scope === "Namespaced",
    verbs: allVerbs,
    subresources: Object.keys(subresources).map((name) => ({ name, verbs: ["get", "update", "patch"] })),
  };
}

const methods: Readonly<Record<string, string>> = {
  create: "POST",
  update: "PUT",
  patch: "PATCH",
  delete: "DELETE",
  deletecollection: "DELETE",
};

/** Request bodies for subresources that take a different kind. */
const subresourceBodies: Readonly<Record<string, object>> = {
  eviction: { metadata: { name: objectName }, deleteOptions: { dryRun: ["All"] } },
  token: { spec: { boundObjectRef: { apiVersion: "v1", kind: "Pod", name: objectName } } },
};

/** A write sends the stored object if there is one, so that admission sees it too. */
async function resourceRoutes(api: AttackedServer, resource: Resource): Promise<readonly Route[]> {
  const { group, version, plural, namespaced } = resource;
  const namespace = plural === "leases" ? "kube-node-lease" : attackerNamespace;
  const base = group === "" ? "/api/v1" : `/apis/${group}/${version}`;
  const collection = `${base}${namespaced ? `/namespaces/${namespace}` : ""}/${plural}`;
  const found = await api.call("GET", `${collection}/${objectName}`);
  const stored = found.code === 200 ? found.body : { metadata: { name: objectName } };
  const fresh = { ...stored, metadata: { name: objectName } };

  function routeOf(verb: string, subresource?: string): Route {
    const isOnCollection = !subresource && ["list", "watch", "create", "deletecollection"].includes(verb);
    const path = isOnCollection ? collection : [collection, objectName, subresource ?? []].flat().join("/");
    const method = methods[verb] ?? "GET";
    const query = verb === "watch" ? "?watch=1" : method === "GET" ? "" : "?dryRun=All";
    const content = { create: subresourceBodies[subresource ?? ""] ?? fresh, update: stored, patch: {} }[verb];
    const headers = { "content-type": verb === "patch" ? "application/merge-patch+json" : "application/json" };
    const init = { method, headers, body: content ? JSON.stringify(content) : null };
    return {
      section: "resources",
      name: [group === "" ? plural : `${plural}.${group}`, subresource ?? []].flat().join("/"),
      verb,
      send: (user) => api.server.handle(new Request(`https://matrix${path}${query}`, init), user),
    };
  }

  const inOrder = (verbs: readonly string[]) => allVerbs.filter((verb) => verbs.includes(verb));
  return [
    ...inOrder(resource.verbs).map((verb) => routeOf(verb)),
    ...resource.subresources.flatMap(({ name, verbs }) => inOrder(verbs).map((verb) => routeOf(verb, name))),
  ];
}
