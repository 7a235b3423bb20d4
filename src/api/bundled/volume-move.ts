/** VolumeMove: asks for a local volume to be taken to another node, together with its pods. */
import type { KubeObject } from "../meta/object.ts";
import { count, defineOwnKind, described, immutable, listOf, object, text } from "./own-kind.ts";

export interface VolumeMove extends KubeObject {
  readonly spec: {
    readonly volumeName: string;
    /** The move does nothing if the volume is no longer on this node. */
    readonly from: string;
    /** Without `to`, the volume goes to a node where its pods fit. */
    readonly to?: string;
    /** `force` allows the move to delete pods that no controller creates again. */
    readonly force?: boolean;
  };
  readonly status?: VolumeMoveStatus;
}

/**
 *     Pending ──► Copying ──► Switching ──► Finishing ──► Succeeded
 *        └───────────┴────────────┴──► RollingBack ──► Failed
 */
const volumeMovePhases = [
  "Pending",
  "Copying",
  "Switching",
  "Finishing",
  "Succeeded",
  "RollingBack",
  "Failed",
] as const;

export interface VolumeMoveStatus {
  readonly phase: (typeof volumeMovePhases)[number];
  /** `message` says what the move waits for, or why it has failed. */
  readonly message?: string | undefined;
  /** `since` is the beginning of the phase (RFC 3339). */
  readonly since?: string;
  readonly to?: string;
  /** `volumes` has the volume of the spec, and all that share a pod with it. They move together. */
  readonly volumes?: readonly MovingVolume[];
  /** `passes` counts the complete passes over the volumes while their pods ran. */
  readonly passes?: number;
}

export interface MovingVolume {
  readonly name: string;
  readonly fromFolder: string;
  readonly toFolder: string;
}

export const hasMoveEnded = ({ status }: VolumeMove): boolean =>
  status?.phase === "Succeeded" || status?.phase === "Failed";

export const { reference: volumeMoves, definition: volumeMoveDefinition } = defineOwnKind<VolumeMove>({
  kind: "VolumeMove",
  plural: "volumemoves",
  namespaced: false,
  description:
    "Takes a local volume to another node. To delete the object ends the move, and leaves the volume intact.",
  columns: [
    { name: "Volume", type: "string", jsonPath: ".spec.volumeName" },
    { name: "From", type: "string", jsonPath: ".spec.from" },
    { name: "To", type: "string", jsonPath: ".status.to" },
    { name: "Phase", type: "string", jsonPath: ".status.phase" },
    { name: "Message", type: "string", jsonPath: ".status.message" },
  ],
  spec: {
    ...object(
      {
        volumeName: described("The name of the PersistentVolume."),
        from: described("The node that has the volume."),
        to: described("The node that shall get it. The default is a node where its pods fit."),
        force: { type: "boolean", description: "Also delete pods that no controller creates again." },
      },
      ["volumeName", "from"],
    ),
    ...immutable("a move"),
  },
  status: object({
    phase: { type: "string", enum: [...volumeMovePhases] },
    message: text,
    since: text,
    to: text,
    volumes: listOf(object({ name: text, fromFolder: text, toFolder: text })),
    passes: count,
  }),
});
