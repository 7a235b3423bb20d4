/** DeletedNamespace: a deleted namespace whose objects are saved, so that `agent undelete` can bring it back. */
import type { LiveObject } from "../meta/object.ts";
import {
  arrayProperty,
  countProperty,
  defineBundledKind,
  describedStringProperty,
  objectProperty,
  stringProperty,
} from "./bundled-kind.ts";

/**
 * Named after the namespace's UID. The objects are in Secrets that it owns, so they are encrypted at rest like any
 * Secret. They are also sealed with `spec.key`, so that access to the Secrets of kube-system reveals nothing.
 */
export interface DeletedNamespace extends LiveObject {
  readonly spec: { readonly namespace: string; readonly expirationTime: string; readonly key: string };
  /** Absent while the objects are being saved. */
  readonly status?: DeletedNamespaceStatus | undefined;
}

/** The schema below describes the fields. */
export interface DeletedNamespaceStatus {
  readonly parts?: number;
  readonly sizeBytes?: number;
  readonly claims?: number;
  readonly images?: readonly string[];
  readonly omissions?: readonly string[];
  readonly error?: string;
}

/** The type of the Secrets. Their key `objects` has a piece of a JSON array, deflated and sealed. */
export const savedObjectsSecretType = "kubun.dev/deleted-namespace";

const count = (description: string) => ({ ...countProperty, description });

export const { reference: deletedNamespaces, definition: deletedNamespaceDefinition } =
  defineBundledKind<DeletedNamespace>({
    kind: "DeletedNamespace",
    plural: "deletednamespaces",
    namespaced: false,
    description: "A deleted namespace whose objects are saved. Deleting this object erases them, but no files.",
    columns: [
      { name: "Namespace", type: "string", jsonPath: ".spec.namespace" },
      { name: "Expires", type: "string", jsonPath: ".spec.expirationTime" },
    ],
    spec: objectProperty(
      {
        namespace: describedStringProperty("The name of the namespace."),
        expirationTime: { ...describedStringProperty("When the saved objects are erased."), format: "date-time" },
        key: describedStringProperty("The key that seals the saved objects, in Base64."),
      },
      ["namespace", "expirationTime", "key"],
    ),
    status: objectProperty({
      parts: count("The number of Secrets in kube-system that hold the objects."),
      sizeBytes: count("The size of these Secrets."),
      claims: count("The number of saved PersistentVolumeClaims."),
      images: { ...arrayProperty(stringProperty), description: "The images by digest that are kept for the objects." },
      omissions: { ...arrayProperty(stringProperty), description: "What could not be saved." },
      error: describedStringProperty("Why nothing could be saved."),
    }),
  });
