/** ClusterImage: says which image a name means in the whole cluster, if the image was loaded on a node. */
import type { KubeObject } from "../meta/object.ts";
import type { CustomResourceDefinition } from "../types/apiextensions.v1.ts";

export interface ClusterImage extends KubeObject {
  readonly spec: {
    readonly reference: string;
    readonly architecture: string;
    readonly id: string;
    readonly digest: string;
    readonly sizeBytes: number;
    readonly nodeName: string;
    readonly nodeRole: "server" | "worker";
  };
}

const names = { kind: "ClusterImage", plural: "clusterimages" };
const [group, version] = ["kubun.dev", "v1alpha1"];

export const clusterImages = {
  group,
  version,
  ...names,
  namespaced: false,
  object: undefined as never as ClusterImage,
};

/** No registry has this name. Workers may name their images only below it. */
export const workerImagePrefix = "kubun.local/";

const text = (description: string) => ({ type: "string", maxLength: 512, description });
const digest = (description: string) => ({ type: "string", pattern: "^sha256:[0-9a-f]{64}$", description });

const properties = {
  reference: text("The name in full form, such as docker.io/library/web:1."),
  architecture: text("Of the nodes that use this image, such as amd64."),
  id: digest("Digest of the image's configuration."),
  digest: digest("Digest of the image's manifest. Nodes verify all that they copy by it."),
  sizeBytes: { type: "integer", minimum: 0, description: "Size of the layers as they are transferred." },
  nodeName: text("The node on which the image was loaded."),
  nodeRole: { type: "string", enum: ["server", "worker"], description: "The role of that node." },
};

export const clusterImageDefinition: CustomResourceDefinition = {
  metadata: { name: `${names.plural}.${group}` },
  spec: {
    group,
    names: { ...names, singular: "clusterimage", listKind: `${names.kind}List` },
    scope: "Cluster",
    versions: [
      {
        name: version,
        served: true,
        storage: true,
        additionalPrinterColumns: [
          { name: "Image", type: "string", jsonPath: ".spec.reference" },
          { name: "Node", type: "string", jsonPath: ".spec.nodeName" },
          { name: "Bytes", type: "integer", jsonPath: ".spec.sizeBytes" },
          { name: "Id", type: "string", jsonPath: ".spec.id", priority: 1 },
          { name: "Age", type: "date", jsonPath: ".metadata.creationTimestamp" },
        ],
        schema: {
          openAPIV3Schema: {
            type: "object",
            description:
              "An image that was loaded, imported or built on a node. Other nodes copy it when pods need it.",
            required: ["spec"],
            properties: { spec: { type: "object", required: Object.keys(properties), properties } },
          },
        },
      },
    ],
  },
};
