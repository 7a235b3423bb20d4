/** The BackupRule kind, which includes a volume or host path in backups or excludes it. */
import { defineBundledKind, describedStringProperty, objectProperty } from "#api/bundled/index.ts";
import type { LiveObject } from "#api/index.ts";

export interface BackupRule extends LiveObject {
  readonly spec: {
    /** `NAMESPACE/CLAIM`, `NODE:/PATH`, `*:/PATH` for all nodes, or `nfs://SERVER/PATH`. A path includes its subdirectories. */
    readonly source: string;
    readonly action: "Include" | "Exclude";
    readonly allowEmpty?: boolean;
    readonly ignoreSize?: boolean;
    /** Namespace of the Compose project, if `agent compose` created the rule for a bind mount. */
    readonly project?: string;
  };
}

export const { reference: backupRules, definition: backupRuleDefinition } = defineBundledKind<BackupRule>({
  kind: "BackupRule",
  plural: "backuprules",
  namespaced: false,
  description: "Includes a PersistentVolumeClaim, a host path or an NFS share in backups, or excludes it.",
  columns: [
    { name: "Source", type: "string", jsonPath: ".spec.source" },
    { name: "Action", type: "string", jsonPath: ".spec.action" },
  ],
  spec: objectProperty(
    {
      source: {
        ...describedStringProperty("NAMESPACE/CLAIM, NODE:/PATH, *:/PATH for all nodes, or nfs://SERVER/PATH."),
        pattern: "^([a-z0-9-]+/[a-z0-9.-]+|([a-z0-9.-]+|\\*):/.*)$",
        maxLength: 4_400,
      },
      action: { ...describedStringProperty("Include or Exclude."), enum: ["Include", "Exclude"] },
      allowEmpty: { type: "boolean", description: "Do not warn when the volume becomes empty." },
      ignoreSize: { type: "boolean", description: "Save a host path even if it seems too large for the target." },
      project: describedStringProperty("The namespace of the Compose project that mounts the path."),
    },
    ["source", "action"],
  ),
});
