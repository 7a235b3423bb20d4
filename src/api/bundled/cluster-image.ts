/** ClusterImage: says which image a name means in the whole cluster, if the image was loaded on a node. */
import type { KubeObject } from "../meta/object.ts";
import { count, defineOwnKind, object } from "./own-kind.ts";

export interface ClusterImage extends KubeObject {
  readonly spec: {
    readonly reference: string;
    readonly architecture: string;
    readonly id: string;
    readonly digest: string;
    readonly pushedDigest?: string;
    readonly sizeBytes: number;
    readonly nodeName: string;
    readonly nodeRole: "server" | "worker";
  };
}

/** No registry has this name. Workers may name their images only below it. */
export const workerImagePrefix = "kubun.local/";

/** A copy is renamed to a name below this prefix if its ClusterImage is gone, and the node has not seen a deletion. */
export const unclaimedImagePrefix = `${workerImagePrefix}unclaimed/`;

/**
 * Proves `spec.pushedDigest` of an image that was pushed as an index. The value is a JSON list of the texts of the
 * indexes that lead from `spec.pushedDigest` to `spec.digest`, outermost first.
 */
export const pushedIndexesAnnotation = "kubun.dev/pushed-indexes";

const text = (description: string) => ({ type: "string", maxLength: 512, description });
const digest = (description: string) => ({ type: "string", pattern: "^sha256:[0-9a-f]{64}$", description });

const properties = {
  reference: text("The name in full form, such as docker.io/library/web:1."),
  architecture: text("Of the nodes that use this image, such as amd64."),
  id: digest("Digest of the image's configuration."),
  digest: digest("Digest of the image's manifest. Nodes verify all that they copy by it."),
  sizeBytes: { ...count, description: "Size of the layers as they are transferred." },
  nodeName: text("The node on which the image was loaded."),
  nodeRole: { type: "string", enum: ["server", "worker"], description: "The role of that node." },
};

export const { reference: clusterImages, definition: clusterImageDefinition } = defineOwnKind<ClusterImage>({
  kind: "ClusterImage",
  plural: "clusterimages",
  namespaced: false,
  description:
    "An image that was loaded, imported or built on a node. Two nodes keep it, and others copy it when pods need it.",
  columns: [
    { name: "Image", type: "string", jsonPath: ".spec.reference" },
    { name: "Node", type: "string", jsonPath: ".spec.nodeName" },
    { name: "Bytes", type: "integer", jsonPath: ".spec.sizeBytes" },
    { name: "Id", type: "string", jsonPath: ".spec.id", priority: 1 },
  ],
  spec: object(
    {
      ...properties,
      pushedDigest: digest("Of a pushed image: the digest of the manifest or index that its client has sent."),
    },
    Object.keys(properties),
  ),
});
