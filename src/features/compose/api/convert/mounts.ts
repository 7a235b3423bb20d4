/** What every kind of mount is converted into. */
import type { KubeObject, Manifest } from "#api/index.ts";
import type { PersistentVolumeClaim, Volume, VolumeMount } from "#api/types/core.v1.ts";
import type { YamlPath } from "../model.ts";
import { omitEmptyFields, projectMetadata, type ServiceContext } from "./context.ts";
import type { VolumeExtension } from "./extension.ts";

/** One container mount, with everything that it needs. */
export interface ConvertedMount {
  readonly mount: Omit<VolumeMount, "name">;
  readonly source: Omit<Volume, "name">;
  /** The claim, Secret or ConfigMap to create for the mount. */
  readonly object?: KubeObject | undefined;
  /** An object that the user must have created. `given` is its name in the file. */
  readonly external?:
    | { readonly kind: "PersistentVolumeClaim" | "Secret" | "ConfigMap"; readonly name: string; readonly given: string }
    | undefined;
  /** The pod must run on this node. */
  readonly node?: string | undefined;
  /** The key of the Compose file that pins the pod to `node`. */
  readonly pinnedAt?: YamlPath;
  /** For a copy of a file, directory or variable, the name of its pod volume. */
  readonly copyName?: string;
  /** True if backups are to include the host path: it is inside the project directory, or writable and new. */
  readonly isBackedUp?: boolean;
  /** Set if the host path is relative to a checkout on the node. */
  readonly checkout?: { readonly directory: string; readonly path: string; readonly contentHash?: string | undefined };
  readonly isFilled?: boolean;
  readonly isDevice?: boolean;
}

/** Used unless `x-kubun.size` is set. Most file systems do not enforce it. */
export const defaultClaimSize = "10Gi";

export function claimOf(
  context: ServiceContext,
  name: string,
  { size = defaultClaimSize, storageClass }: VolumeExtension,
) {
  const object: Manifest<PersistentVolumeClaim> = {
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: projectMetadata(context, name),
    spec: omitEmptyFields({
      accessModes: ["ReadWriteOnce"],
      resources: { requests: { storage: size } },
      storageClassName: storageClass,
    }),
  };
  return { object, source: { persistentVolumeClaim: { claimName: name } } };
}
