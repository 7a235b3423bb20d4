/** DeletedClaim: a deleted PersistentVolumeClaim whose local files are kept, so that `agent undelete` can bring it back. */
import type { LiveObject, Manifest } from "../meta/object.ts";
import { parseTime } from "../meta/time.ts";
import type { PersistentVolume } from "../types/core.v1.ts";
import {
  arrayProperty,
  defineBundledKind,
  describedStringProperty,
  objectProperty,
  stringProperty,
} from "./bundled-kind.ts";
import type { SavedClaim } from "./saved-claim.ts";

/** Named after the UID of its PersistentVolume, and created before that is deleted. */
export interface DeletedClaim extends LiveObject {
  readonly spec: SavedClaim & {
    readonly volume: Manifest<PersistentVolume>;
    /** The volume's current and former directories as `NODE/DIRECTORY`, except those that a volume has taken since. */
    readonly directories: readonly string[];
    readonly expirationTime: string;
  };
  readonly status?: DeletedClaimStatus | undefined;
}

export interface DeletedClaimStatus {
  /** The directories that their nodes have marked as deleted. If one loses its mark, someone has taken it back. */
  readonly marked?: readonly string[];
  /** The marked directories that have left their nodes before the expiration. */
  readonly freed?: readonly { readonly directory: string; readonly time: string }[];
  /** When the record was deleted early, because the cluster had too many. */
  readonly evictionTime?: string | undefined;
  /** Why the files could not be erased. */
  readonly error?: string | undefined;
}

/** Keeps a DeletedClaim until its files are erased. */
export const eraseFilesFinalizer = "kubun.dev/erase-files";

/** Tells why a DeletedClaim is being deleted. */
export function erasureCauseOf({ metadata, spec, status }: DeletedClaim, nowMs: number) {
  if ((parseTime(metadata.deletionTimestamp) ?? nowMs) >= Date.parse(spec.expirationTime)) return "expired";
  return status?.evictionTime ? "tooMany" : "requested";
}

const savedObject = (description: string) => ({
  type: "object",
  description,
  "x-kubernetes-preserve-unknown-fields": true,
});

const described = (description: string, items = stringProperty) => ({ ...arrayProperty(items), description });

export const { reference: deletedClaims, definition: deletedClaimDefinition } = defineBundledKind<DeletedClaim>({
  kind: "DeletedClaim",
  plural: "deletedclaims",
  namespaced: false,
  description: "A deleted PersistentVolumeClaim whose local files are kept. Deleting this object erases them.",
  columns: [
    { name: "Namespace", type: "string", jsonPath: ".spec.claim.metadata.namespace" },
    { name: "Claim", type: "string", jsonPath: ".spec.claim.metadata.name" },
    { name: "Expires", type: "string", jsonPath: ".spec.expirationTime" },
  ],
  spec: objectProperty(
    {
      claim: savedObject("The PersistentVolumeClaim."),
      volume: savedObject("Its PersistentVolume."),
      namespaceUid: describedStringProperty("The UID of the claim's namespace."),
      directories: described("The directories that are kept, as NODE/DIRECTORY."),
      expirationTime: { ...describedStringProperty("When the files are erased."), format: "date-time" },
    },
    ["claim", "volume", "directories", "expirationTime"],
  ),
  status: objectProperty({
    marked: described("The directories that their nodes may free early."),
    freed: described(
      "The directories that have left their nodes early.",
      objectProperty({ directory: stringProperty, time: stringProperty }, ["directory", "time"]),
    ),
    evictionTime: describedStringProperty("When this was deleted early, because there were too many deleted claims."),
    error: describedStringProperty("Why the files could not be erased."),
  }),
});
