/**
 * Gives a namespace's users a view of the ClusterImages, which are cluster-scoped
 * (docs/internals/images.md#a-namespaces-own-images).
 *
 *     GET    /kubun/v1/images                  all images
 *     GET    /kubun/v1/images/NAMESPACE        the images that the namespace's pods can run
 *     DELETE /kubun/v1/images/NAMESPACE/NAME   an image that the namespace owns
 */
import {
  badRequest,
  type ClusterImage,
  clusterImageNameOf,
  clusterImages,
  imageKey,
  imageNamespaceOf,
  imageReportOf,
  internalError,
  isNodeReady,
  loadedAtAnnotation,
  type LoadedImage,
  loadedImagesPath,
  nodeHasImage,
  notFound,
} from "#api/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import type { MountedApi } from "../context.ts";
import type { SendAsCaller } from "../types.ts";

/** May write all ClusterImages. Handlers add this group to a caller whose namespaced permission has been checked. */
export const imageDelegateGroup = "kubun:image-delegates";

const { group, version, plural } = clusterImages;
const collectionUrl = `https://kubernetes/apis/${group}/${version}/${plural}`;

/** For the authorization matrix and the list of public names. */
export const loadedImagesRoutes: readonly string[] = [
  `GET ${loadedImagesPath}`,
  `GET ${loadedImagesPath}/:namespace`,
  `DELETE ${loadedImagesPath}/:namespace/:name`,
];

function parsePath(path: string) {
  const match = /^(?:\/([a-z0-9-]+)(?:\/([a-z0-9.-]+))?)?$/.exec(path.slice(loadedImagesPath.length));
  if (match === null) throw badRequest("the path of the request is not valid");
  return { namespace: match[1] ?? "", name: match[2] ?? "" };
}

export const loadedImagesApi: MountedApi = {
  prefix: loadedImagesPath,
  delegateGroup: imageDelegateGroup,
  tokenOf: () => undefined,
  wrap: (context, next) => next(context),
  attributesOf(method, path) {
    const target = { type: "resource", group, namespace: parsePath(path).namespace, name: "" } as const;
    if (method !== "get") return [{ ...target, verb: "delete", resource: "images" }];
    return [
      { ...target, verb: "list", ...(target.namespace ? { group: "", resource: "pods" } : { resource: plural }) },
    ];
  },
  async serve({ method, url }, { sendAsDelegate }) {
    const { pathname, searchParams } = new URL(url);
    const { namespace, name } = parsePath(pathname);
    if (method === "GET" && name === "") return Response.json({ items: await listImages(sendAsDelegate, namespace) });
    if (method !== "DELETE" || name === "") throw badRequest("images can only be listed, or deleted by name");
    if (!name.startsWith(`${namespace}.`)) throw notFound({ group, resource: plural }, name);
    const resourceVersion = searchParams.get("resourceVersion") ?? undefined;
    const body = JSON.stringify({ apiVersion: "v1", kind: "DeleteOptions", preconditions: { resourceVersion } });
    return sendAsDelegate(
      new Request(`${collectionUrl}/${name}`, { method, body, headers: { "content-type": "application/json" } }),
    );
  },
};

/** A new cluster does not serve ClusterImages yet, and has none. */
async function list<T>(send: SendAsCaller, url: string): Promise<readonly T[]> {
  const response = await send(new Request(url));
  if (response.status === 404) return [];
  if (!response.ok) throw internalError(new Error(`failed to list the images: ${await response.text()}`));
  return ((await response.json()) as { readonly items: readonly T[] }).items;
}

async function listImages(send: SendAsCaller, namespace: string): Promise<readonly LoadedImage[]> {
  const images = (await list<ClusterImage>(send, collectionUrl)).filter(
    ({ metadata, spec }) =>
      // Nodes ignore an entry under any other name, which a worker could use to impersonate an image.
      metadata.name === clusterImageNameOf(spec.reference, spec.architecture) &&
      !metadata.deletionTimestamp &&
      (namespace === "" || (imageNamespaceOf(spec.reference) ?? namespace) === namespace),
  );
  const ready =
    images.length === 0 ? [] : (await list<Node>(send, "https://kubernetes/api/v1/nodes")).filter(isNodeReady);
  return images.map((image) => {
    const { name, resourceVersion, annotations, creationTimestamp } = image.metadata;
    const loadedAt = annotations?.[loadedAtAnnotation] ?? creationTimestamp!;
    const nodes = ready.filter((node) => nodeHasImage(node, image)).map(({ metadata }) => metadata.name);
    const origin = ready.find(({ metadata }) => metadata.name === image.spec.nodeName);
    const isOnOrigin = origin !== undefined && !imageReportOf(origin)?.failures.has(imageKey(image));
    return {
      metadata: { name, resourceVersion, annotations: { [loadedAtAnnotation]: loadedAt } },
      spec: image.spec,
      status: { nodes, isAvailable: nodes.length > 0 || isOnOrigin },
    };
  });
}
