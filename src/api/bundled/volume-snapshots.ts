/** The Kubernetes CSI VolumeSnapshot API, v1: types and CRDs. */
import type { Int64 } from "#lib/base/index.ts";
import type { LiveObject, Manifest, NamespacedObject } from "../meta/object.ts";
import type { CustomResourceDefinition, JSONSchemaProps } from "../types/apiextensions.v1.ts";
import type { ObjectReference } from "../types/core.v1.ts";
import { placeholderAnnotation } from "../kinds/apiextensions/v1/placeholder.ts";
import { localVolumeDriver } from "../kinds/storage/local-volumes.ts";

export const snapshotGroup = "snapshot.storage.k8s.io";

export interface SnapshotError {
  readonly message?: string;
  readonly time?: string;
}

export interface VolumeSnapshot extends NamespacedObject {
  readonly spec: {
    readonly source: { readonly persistentVolumeClaimName?: string; readonly volumeSnapshotContentName?: string };
    readonly volumeSnapshotClassName?: string;
  };
  readonly status?: {
    readonly boundVolumeSnapshotContentName?: string;
    readonly creationTime?: string;
    readonly readyToUse?: boolean;
    readonly restoreSize?: string;
    readonly error?: SnapshotError;
  };
}

export interface VolumeSnapshotContent extends LiveObject {
  readonly spec: {
    readonly driver: string;
    readonly deletionPolicy: "Delete" | "Retain";
    readonly source: { readonly volumeHandle?: string; readonly snapshotHandle?: string };
    readonly sourceVolumeMode?: string;
    readonly volumeSnapshotClassName?: string;
    readonly volumeSnapshotRef: ObjectReference;
  };
  readonly status?: {
    readonly snapshotHandle?: string;
    /** Nanoseconds since the Unix epoch. */
    readonly creationTime?: Int64;
    readonly readyToUse?: boolean;
    /** In bytes. */
    readonly restoreSize?: Int64;
    readonly error?: SnapshotError;
  };
}

export interface VolumeSnapshotClass extends LiveObject {
  readonly driver: string;
  readonly deletionPolicy: "Delete" | "Retain";
  readonly parameters?: Readonly<Record<string, string>>;
}

const reference = <T>(kind: string, plural: string) => ({
  group: snapshotGroup,
  version: "v1",
  kind,
  plural,
  namespaced: kind === "VolumeSnapshot",
  ...({} as { readonly object?: T }),
});

export const snapshotResources = {
  snapshots: reference<VolumeSnapshot>("VolumeSnapshot", "volumesnapshots"),
  contents: reference<VolumeSnapshotContent>("VolumeSnapshotContent", "volumesnapshotcontents"),
  classes: reference<VolumeSnapshotClass>("VolumeSnapshotClass", "volumesnapshotclasses"),
};

const text = { type: "string" };
const time = { type: "string", format: "date-time" };
const int64 = { type: "integer", format: "int64" };
const boolean = { type: "boolean" };
const deletionPolicy = { type: "string", enum: ["Delete", "Retain"] };
const object = (properties: Record<string, JSONSchemaProps>, ...required: string[]): JSONSchemaProps => ({
  type: "object",
  properties,
  ...(required.length > 0 ? { required } : {}),
});
const texts = (...names: string[]) => Object.fromEntries(names.map((name) => [name, text]));
const oneOf = (...names: string[]): JSONSchemaProps => ({
  ...object(texts(...names)),
  minProperties: 1,
  maxProperties: 1,
});
const error = object({ message: text, time });

/** Built on demand when the cluster is created, and not kept in memory. */
export const snapshotCrds = (): readonly Manifest<CustomResourceDefinition>[] => [
  snapshotDefinition(),
  contentDefinition(),
  definitionOf(snapshotResources.classes, {
    shortNames: ["vsclass", "vsclasses"],
    description: "Specifies which driver takes snapshots, and what happens to their data when they are deleted.",
    schema: object(
      { driver: text, deletionPolicy, parameters: { type: "object", additionalProperties: text } },
      "deletionPolicy",
      "driver",
    ),
    columns: [
      ["Driver", "string", ".driver"],
      ["DeletionPolicy", "string", ".deletionPolicy"],
    ],
  }),
];

function snapshotDefinition(): Manifest<CustomResourceDefinition> {
  const source = oneOf("persistentVolumeClaimName", "volumeSnapshotContentName");
  const status = object({
    ...texts("boundVolumeSnapshotContentName", "volumeGroupSnapshotName"),
    creationTime: time,
    readyToUse: boolean,
    error,
    restoreSize: { "x-kubernetes-int-or-string": true },
  });
  return definitionOf(snapshotResources.snapshots, {
    shortNames: ["vs"],
    description:
      "A point-in-time copy of a volume. A claim that uses it as its dataSource gets a volume with that data.",
    schema: object({ spec: object({ source, volumeSnapshotClassName: text }, "source"), status }, "spec"),
    columns: [
      ["ReadyToUse", "boolean", ".status.readyToUse"],
      ["SourcePVC", "string", ".spec.source.persistentVolumeClaimName"],
      ["SourceSnapshotContent", "string", ".spec.source.volumeSnapshotContentName"],
      ["RestoreSize", "string", ".status.restoreSize"],
      ["SnapshotClass", "string", ".spec.volumeSnapshotClassName"],
      ["SnapshotContent", "string", ".status.boundVolumeSnapshotContentName"],
      ["CreationTime", "date", ".status.creationTime"],
    ],
  });
}

function contentDefinition(): Manifest<CustomResourceDefinition> {
  const referenceFields = texts("apiVersion", "fieldPath", "kind", "name", "namespace", "resourceVersion", "uid");
  const spec = object(
    {
      ...texts("driver", "sourceVolumeMode", "volumeSnapshotClassName"),
      deletionPolicy,
      source: oneOf("snapshotHandle", "volumeHandle"),
      volumeSnapshotRef: { ...object(referenceFields, "name", "namespace"), "x-kubernetes-map-type": "atomic" },
    },
    "deletionPolicy",
    "driver",
    "source",
    "volumeSnapshotRef",
  );
  const status = object({
    ...texts("snapshotHandle", "volumeGroupSnapshotHandle"),
    creationTime: int64,
    readyToUse: boolean,
    restoreSize: { ...int64, minimum: 0 },
    error,
  });
  return definitionOf(snapshotResources.contents, {
    shortNames: ["vsc", "vscs"],
    description: "A snapshot in the storage system. It is to a VolumeSnapshot what a PersistentVolume is to a claim.",
    schema: object({ spec, status }, "spec"),
    columns: [
      ["ReadyToUse", "boolean", ".status.readyToUse"],
      ["RestoreSize", "integer", ".status.restoreSize"],
      ["DeletionPolicy", "string", ".spec.deletionPolicy"],
      ["Driver", "string", ".spec.driver"],
      ["VolumeSnapshotClass", "string", ".spec.volumeSnapshotClassName"],
      ["VolumeSnapshot", "string", ".spec.volumeSnapshotRef.name"],
      ["VolumeSnapshotNamespace", "string", ".spec.volumeSnapshotRef.namespace"],
    ],
  });
}

interface KindInput {
  readonly shortNames: string[];
  readonly description: string;
  readonly schema: JSONSchemaProps;
  readonly columns: readonly (readonly [name: string, type: string, jsonPath: string])[];
}

function definitionOf(
  { kind, plural, namespaced }: ReturnType<typeof reference>,
  { shortNames, description, schema, columns }: KindInput,
): Manifest<CustomResourceDefinition> {
  const annotations = {
    "api-approved.kubernetes.io": "https://github.com/kubernetes-csi/external-snapshotter/pull/814",
    [placeholderAnnotation]: "1",
  };
  const all = [...columns, ["Age", "date", ".metadata.creationTimestamp"] as const];
  return {
    metadata: { name: `${plural}.${snapshotGroup}`, annotations },
    spec: {
      group: snapshotGroup,
      names: { kind, plural, singular: kind.toLowerCase(), listKind: `${kind}List`, shortNames },
      scope: namespaced ? "Namespaced" : "Cluster",
      versions: [
        {
          name: "v1",
          served: true,
          storage: true,
          ...(schema.properties?.["status"] ? { subresources: { status: {} } } : {}),
          additionalPrinterColumns: all.map(([name, type, jsonPath]) => ({ name, type, jsonPath })),
          schema: { openAPIV3Schema: { ...schema, description } },
        },
      ],
    },
  };
}

/** Returns the node that stores a snapshot of a local volume, whose handle is `NODE/DIRECTORY`. */
export function localNodeOfSnapshot({ spec, status }: VolumeSnapshotContent): string | undefined {
  const handle = status?.snapshotHandle ?? spec.source.snapshotHandle;
  return spec.driver === localVolumeDriver ? handle?.split("/")[0] : undefined;
}
