/**
 * Gives a namespace's users a view of the ClusterImages, which are cluster-scoped (decision 0214).
 *
 *     GET    /kubun/v1/images                  all images
 *     GET    /kubun/v1/images/NAMESPACE        the images that the namespace's pods can run
 *     DELETE /kubun/v1/images/NAMESPACE/NAME   an image that the namespace owns
 */
import {
  type Client,
  createClient,
  listIfServed,
  type LoadedImage,
  loadedImagesPath,
  resourceReferences,
} from "#api/client/index.ts";
import {
  badRequest,
  clusterImageNameOf,
  clusterImages,
  imageKey,
  imageNamespaceOf,
  imageReportOf,
  isNodeReady,
  loadedAtAnnotation,
  nodeHasImage,
  notFound,
} from "#api/index.ts";
import type { MountedApi } from "../context.ts";

/** May write all ClusterImages. Handlers add this group to a caller whose namespaced permission has been checked. */
export const imageDelegateGroup = "kubun:image-delegates";

const { group, plural } = clusterImages;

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
  async serve({ method, url }, _, sendAsDelegate) {
    const { pathname, searchParams } = new URL(url);
    const { namespace, name } = parsePath(pathname);
    const client = createClient({ transport: sendAsDelegate, userAgent: "loaded-images" });
    if (method === "GET" && name === "") return Response.json({ items: await listImages(client, namespace) });
    if (method !== "DELETE" || name === "") throw badRequest("images can only be listed, or deleted by name");
    if (!name.startsWith(`${namespace}.`)) throw notFound({ group, resource: plural }, name);
    const resourceVersion = searchParams.get("resourceVersion") ?? undefined;
    await client.delete(clusterImages, { name }, { preconditions: { resourceVersion } });
    return Response.json({});
  },
};

async function listImages(client: Client, namespace: string): Promise<readonly LoadedImage[]> {
  const images = (await listIfServed(client, clusterImages)).filter(
    ({ metadata, spec }) =>
      // Nodes ignore an entry under any other name, which a worker could use to impersonate an image.
      metadata.name === clusterImageNameOf(spec.reference, spec.architecture) &&
      !metadata.deletionTimestamp &&
      (namespace === "" || (imageNamespaceOf(spec.reference) ?? namespace) === namespace),
  );
  const ready = images.length === 0 ? [] : (await client.list(resourceReferences.nodes)).items.filter(isNodeReady);
  return images.map((image) => {
    const { name, resourceVersion, annotations, creationTimestamp } = image.metadata;
    const loadedAt = annotations?.[loadedAtAnnotation] ?? creationTimestamp!;
    const nodes = ready.filter((node) => nodeHasImage(node, image)).map(({ metadata }) => metadata.name!);
    const origin = ready.find(({ metadata }) => metadata.name === image.spec.nodeName);
    const isOnOrigin = origin !== undefined && !imageReportOf(origin)?.failures.has(imageKey(image));
    return {
      metadata: { name, resourceVersion, annotations: { [loadedAtAnnotation]: loadedAt } },
      spec: image.spec,
      status: { nodes, isAvailable: nodes.length > 0 || isOnOrigin },
    };
  });
}
