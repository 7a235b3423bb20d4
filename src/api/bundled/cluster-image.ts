/** ClusterImage: maps an image name, cluster-wide, to an image that was loaded on a node. */
import type { LiveObject } from "../meta/object.ts";
import { countProperty, defineBundledKind, objectProperty } from "./bundled-kind.ts";

export interface ClusterImage extends LiveObject {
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

/** Not a real registry. Workers may name their images only under this prefix. */
export const workerImagePrefix = "kubun.local/";

/** A local copy is renamed under this prefix if its ClusterImage is gone but the node did not observe the deletion. */
export const unclaimedImagePrefix = `${workerImagePrefix}unclaimed/`;

/**
 * Lets nodes verify `spec.pushedDigest` for an image that was pushed as an index. The value is a JSON array of the raw
 * indexes that lead from `spec.pushedDigest` to `spec.digest`, outermost first.
 */
export const pushedIndexesAnnotation = "kubun.dev/pushed-indexes";

const text = (description: string) => ({ type: "string", maxLength: 512, description });
const digest = (description: string) => ({ type: "string", pattern: "^sha256:[0-9a-f]{64}$", description });

const properties = {
  reference: text("Fully qualified image name, such as docker.io/library/web:1."),
  architecture: text("CPU architecture of the nodes that use this image, such as amd64."),
  id: digest("Digest of the image's configuration."),
  digest: digest("Digest of the image manifest. Nodes verify their copies against it."),
  sizeBytes: { ...countProperty, description: "Disk space of the unpacked layers." },
  nodeName: text("The node on which the image was loaded."),
  nodeRole: {
    type: "string",
    enum: ["server", "worker"],
    description: "Role of the node on which the image was loaded.",
  },
};

export const { reference: clusterImages, definition: clusterImageDefinition } = defineBundledKind<ClusterImage>({
  kind: "ClusterImage",
  plural: "clusterimages",
  namespaced: false,
  description:
    "An image that was loaded, imported or built on a node. It is stored on two nodes, and copied to others on demand.",
  columns: [
    { name: "Image", type: "string", jsonPath: ".spec.reference" },
    { name: "Node", type: "string", jsonPath: ".spec.nodeName" },
    { name: "Bytes", type: "integer", jsonPath: ".spec.sizeBytes" },
    { name: "Id", type: "string", jsonPath: ".spec.id", priority: 1 },
  ],
  spec: objectProperty(
    {
      ...properties,
      pushedDigest: digest("For a pushed image, the digest of the manifest or index that the client sent."),
    },
    Object.keys(properties),
  ),
});
