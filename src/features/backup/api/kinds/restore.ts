/** The Restore kind, which restores part of a Backup into the running cluster. */
import {
  defineBundledKind,
  describedStringProperty,
  immutableSpecRule,
  arrayProperty,
  objectProperty,
  stringProperty,
} from "#api/bundled/index.ts";
import type { LiveObject } from "#api/index.ts";

export interface Restore extends LiveObject {
  readonly spec: {
    readonly backupName: string;
    /** Volumes to restore, all to one node. A missing volume is created for the claim that references it. */
    readonly volumes?: readonly {
      readonly source: string;
      readonly volumeName: string;
      /** The claim that receives the files. If absent, it must be in the namespace that they were saved from. */
      readonly claimUid?: string | undefined;
    }[];
    /**
     * Restores the volume `source` to the directory or file `path` on a node. Only `Always` replaces existing files.
     */
    readonly hostPath?: { readonly source: string; readonly path: string };
    /** Defaults to the volumes' current node, or else a node where their pods fit. */
    readonly node?: string;
    /**
     * - `Always` replaces the files and restarts the pods.
     * - `Missing` waits for the node and keeps existing files. It picks another node if the Node is deleted.
     */
    readonly policy?: "Always" | "Missing";
    /** Creates the objects from namespace `source` that are missing in namespace `name`, and restores their volumes. */
    readonly namespace?: { readonly source: string; readonly name: string };
    readonly images?: boolean;
    /** With `volumes` or `hostPath`, leaves out the damaged files, and lists them in the warnings. */
    readonly partial?: boolean;
  };
  readonly status?: RestoreStatus;
}

const restorePhases = ["Pending", "Restoring", "Succeeded", "Failed"] as const;

export interface RestoreStatus {
  readonly phase: (typeof restorePhases)[number];
  /** What the restore is waiting for, or what it did. */
  readonly message?: string | undefined;
  /** The last failure. The restore is retried until its phase is `Failed`. */
  readonly error?: string | undefined;
  /** What could not be restored. */
  readonly warnings?: readonly string[];
  /** Start of the current phase (RFC 3339). */
  readonly lastTransitionTime?: string;
  readonly node?: string;
  /** Destination directory for each volume. */
  readonly directories?: readonly string[];
  /** The time of the backup, if it has replaced a host path in place. Such a Restore is kept until it is deleted. */
  readonly rewoundToTime?: string | undefined;
}

export const { reference: restores, definition: restoreDefinition } = defineBundledKind<Restore>({
  kind: "Restore",
  plural: "restores",
  namespaced: false,
  description: "Restores volumes, a host path, a namespace or the loaded images from a Backup. It never deletes files.",
  columns: [
    { name: "Backup", type: "string", jsonPath: ".spec.backupName" },
    { name: "Phase", type: "string", jsonPath: ".status.phase" },
    { name: "Message", type: "string", jsonPath: ".status.message" },
  ],
  spec: {
    ...objectProperty(
      {
        backupName: describedStringProperty("The name of the Backup."),
        volumes: {
          ...arrayProperty(
            objectProperty(
              {
                source: describedStringProperty("The volume in the backup."),
                volumeName: describedStringProperty("The PersistentVolume to restore it to."),
                claimUid: describedStringProperty(
                  "The UID of the claim that receives the files. Required to restore to another namespace.",
                ),
              },
              ["source", "volumeName"],
            ),
          ),
          minItems: 1,
          maxItems: 1_000,
        },
        hostPath: objectProperty(
          {
            source: describedStringProperty("The volume or host path in the backup."),
            path: { ...describedStringProperty("The directory or file to restore it to."), pattern: "^/." },
          },
          ["source", "path"],
        ),
        node: describedStringProperty(
          "The node to restore to. Defaults to the volumes' node, or a node where their pods fit.",
        ),
        policy: {
          ...describedStringProperty("Always, or Missing (only if the files are missing)."),
          enum: ["Always", "Missing"],
        },
        namespace: objectProperty(
          {
            source: describedStringProperty("The namespace in the backup."),
            name: describedStringProperty("The namespace to restore to."),
          },
          ["source", "name"],
        ),
        partial: {
          type: "boolean",
          description: "Leave out the damaged files of volumes or a host path, and list them.",
        },
        images: { type: "boolean", description: "Load the images in the backup." },
      },
      ["backupName"],
    ),
    oneOf: [
      { required: ["volumes"] },
      { required: ["hostPath"] },
      { required: ["namespace"] },
      { required: ["images"] },
    ],
    ...immutableSpecRule("a restore"),
  },
  status: objectProperty({
    phase: { type: "string", enum: [...restorePhases] },
    message: stringProperty,
    error: stringProperty,
    warnings: arrayProperty(stringProperty),
    lastTransitionTime: stringProperty,
    node: stringProperty,
    directories: arrayProperty(stringProperty),
    rewoundToTime: describedStringProperty(
      "The time that a host path went back to. Delete the Restore to acknowledge it.",
    ),
  }),
});
