/** VolumeReplication: the standby of one namespace's replicated volumes on one node. */
import {
  arrayProperty,
  countProperty,
  defineBundledKind,
  describedStringProperty,
  objectProperty,
  stringProperty,
} from "#api/bundled/index.ts";
import { type Draft, isReplicatedVolume, type LiveObject, localVolumeNodeOf } from "#api/index.ts";
import type { PersistentVolume } from "#api/types/core.v1.ts";
import type { Lineage } from "./lineage.ts";

export interface VolumeReplication extends LiveObject {
  readonly spec: {
    readonly namespace: string;
    /** The primary: the node on which pods use the volumes. */
    readonly nodeName: string;
    /** Requests a failover, however old the copy is. The controller resets it. */
    readonly promote?: boolean;
    /** Limits that request to these PersistentVolumes, and those that share a pod with them. */
    readonly promoteVolumes?: readonly string[];
  };
  readonly status?: VolumeReplicationStatus;
}

/**
 * - `Seeding`: the standby is receiving its first copy of a volume.
 * - `Current`: the copy is at most `maxLag` old.
 * - `Behind`: the copy is older, or its age is unknown.
 * - `Unprotected`: there is no standby, or it cannot get a copy.
 * - `Waiting`: the primary is lost and no failover has begun, or only `absentStandbys` are left.
 */
const phases = ["Seeding", "Current", "Behind", "Unprotected", "Waiting", "FailingOver"] as const;

export interface ReplicationCondition {
  readonly phase: (typeof phases)[number];
  /** Why there is no current copy, or no automatic failover. */
  readonly message?: string | undefined;
  /** `Automatic` once the primary has confirmed its fence. */
  readonly failover?: "Automatic" | "Manual" | undefined;
  /** The copy has all writes before this time (RFC 3339). Set only in `Behind`, `Waiting` and `FailingOver`. */
  readonly copyTime?: string | undefined;
}

/** Has the condition of the least protected volumes. A cycle changes no field, so it causes no write to the store. */
export interface VolumeReplicationStatus extends ReplicationCondition {
  /** The PersistentVolumes whose condition is another one. */
  readonly volumes?: readonly (ReplicationCondition & { readonly name: string })[] | undefined;
  /** When `phase` or `failover` last changed (RFC 3339). */
  readonly lastTransitionTime?: string | undefined;
  readonly standby?: string | undefined;
  /**
   * A replaced standby, which keeps its copy until every volume is current on the standby. During a failover, the node
   * that will be the standby of the remaining volumes.
   */
  readonly formerStandby?: string | undefined;
  /** Further replaced standbys. */
  readonly otherFormerStandbys?: readonly string[] | undefined;
  /** Nodes that may have the newest files of a volume that was restored. Their copies stay until they are set aside. */
  readonly uncheckedStandbys?: readonly string[] | undefined;
  /** The primary's lost directories, for which all standbys have been checked. */
  readonly checkedDirectories?: readonly string[] | undefined;
  /** The copies that took over while former standbys had others, until those have been compared with them. */
  readonly promotedVolumes?: readonly PromotedVolume[] | undefined;
  /** The primary's, as of when the standby was chosen. A former standby checks its copy against it. */
  readonly lineage?: Lineage | undefined;
  /** Former standbys that were down, and have yet to do that. */
  readonly absentStandbys?: readonly string[] | undefined;
  readonly promotion?: Promotion | undefined;
  /** Why the last failover was refused or canceled. Unlike `message`, it remains when the cycles resume. */
  readonly promotionError?: string | undefined;
}

/** A failover in progress. */
export interface Promotion {
  readonly volumes: readonly PromotedVolume[];
  /** A manual failover does not need the primary's fence. */
  readonly manual: boolean;
  /** Set with `manual` if the primary responds, but cannot write. It stops the pods first, and tries a last cycle. */
  readonly handover?: boolean;
  /** The UIDs of those pods. */
  readonly stoppedPods?: readonly string[];
  /** Set once that cycle has had its chance. */
  readonly finalCycle?: "Succeeded" | "Failed";
  /** Set once the standby has the new directories. The failover can then no longer be canceled. */
  readonly committed?: boolean;
  /** Set with `committed`, if the primary has certainly stopped the pods. */
  readonly fenced?: boolean;
}

export interface PromotedVolume {
  readonly name: string;
  readonly sourceDirectory: string;
  readonly targetDirectory: string;
  readonly generation: string;
  readonly capacityBytes: number;
  readonly copyTime?: string;
  /** No pod used the volume when the failover began. */
  readonly idle?: boolean;
}

/** Returns the replication as one of its PersistentVolumes sees it. */
export function replicationFor(replication: VolumeReplication, volumeName: string): VolumeReplication {
  const own = replication.status?.volumes?.find(({ name }) => name === volumeName);
  if (own === undefined) return replication;
  const { phase, message, failover, copyTime } = own;
  return { ...replication, status: { ...replication.status, phase, message, failover, copyTime } };
}

/** A namespace's name has no dot, so the first dot separates the two. */
export const replicationNameOf = ({ namespace, nodeName }: VolumeReplication["spec"]): string =>
  `${namespace}.${nodeName}`;

export function parseReplicationName(name: string): VolumeReplication["spec"] {
  const [namespace = "", ...rest] = name.split(".");
  return { namespace, nodeName: rest.join(".") };
}

/** Returns undefined unless the volume is replicated, and has or had a claim. */
export function replicationNameOfVolume(volume: PersistentVolume): string | undefined {
  const namespace = volume.spec.claimRef?.namespace;
  if (namespace === undefined || !isReplicatedVolume(volume)) return undefined;
  return replicationNameOf({ namespace, nodeName: localVolumeNodeOf(volume) });
}

/** Returns the nodes that hold a copy, or are getting one. */
export const standbysOf = ({ status }: { readonly status?: VolumeReplicationStatus | undefined }): readonly string[] =>
  [...new Set([status?.standby, ...formerStandbysOf(status), ...(status?.uncheckedStandbys ?? [])])].filter(
    (each) => each !== undefined,
  );

type FormerStandbyFields = Pick<VolumeReplicationStatus, "formerStandby" | "otherFormerStandbys">;

export const formerStandbysOf = (status: FormerStandbyFields | undefined): readonly string[] =>
  [status?.formerStandby ?? [], status?.otherFormerStandbys ?? []].flat();

/** The inverse of `formerStandbysOf`. 6773f193d knows only the first. */
export const formerStandbyFieldsOf = ([formerStandby, ...others]: readonly string[]): FormerStandbyFields => ({
  formerStandby,
  otherFormerStandbys: others.length > 0 ? others : undefined,
});

export const hasStandbyCopy = ({ status }: Draft<VolumeReplication>): boolean =>
  status?.phase === "Current" || status?.copyTime !== undefined;

const booleanProperty = { type: "boolean" };
const conditionProperties = {
  phase: { type: "string", enum: [...phases] },
  message: stringProperty,
  failover: { type: "string", enum: ["Automatic", "Manual"] },
  copyTime: stringProperty,
};
const promotedVolumesProperty = arrayProperty(
  objectProperty({
    name: stringProperty,
    sourceDirectory: stringProperty,
    targetDirectory: stringProperty,
    generation: stringProperty,
    capacityBytes: countProperty,
    copyTime: stringProperty,
    idle: booleanProperty,
  }),
);

export const { reference: volumeReplications, definition: volumeReplicationDefinition } =
  defineBundledKind<VolumeReplication>({
    kind: "VolumeReplication",
    plural: "volumereplications",
    namespaced: false,
    description: "The standby of one namespace's replicated volumes on one node. kubun creates and deletes it.",
    columns: [
      { name: "Standby", type: "string", jsonPath: ".status.standby" },
      { name: "Phase", type: "string", jsonPath: ".status.phase" },
      { name: "Failover", type: "string", jsonPath: ".status.failover" },
      { name: "Message", type: "string", jsonPath: ".status.message" },
    ],
    spec: objectProperty(
      {
        namespace: describedStringProperty("The namespace of the volumes' claims."),
        nodeName: describedStringProperty("The node on which pods use the volumes."),
        promote: { type: "boolean", description: "Fail over to the standby now, however old its copy is." },
        promoteVolumes: {
          ...arrayProperty(stringProperty),
          description: "The PersistentVolumes to fail over. Defaults to all.",
        },
      },
      ["namespace", "nodeName"],
    ),
    status: objectProperty({
      ...conditionProperties,
      volumes: arrayProperty(objectProperty({ name: stringProperty, ...conditionProperties })),
      lastTransitionTime: stringProperty,
      standby: stringProperty,
      formerStandby: stringProperty,
      otherFormerStandbys: arrayProperty(stringProperty),
      uncheckedStandbys: arrayProperty(stringProperty),
      checkedDirectories: arrayProperty(stringProperty),
      promotedVolumes: promotedVolumesProperty,
      lineage: arrayProperty(objectProperty({ run: stringProperty, last: countProperty })),
      absentStandbys: arrayProperty(stringProperty),
      promotion: objectProperty({
        volumes: promotedVolumesProperty,
        manual: booleanProperty,
        handover: booleanProperty,
        stoppedPods: arrayProperty(stringProperty),
        finalCycle: { type: "string", enum: ["Succeeded", "Failed"] },
        committed: booleanProperty,
        fenced: booleanProperty,
      }),
      promotionError: stringProperty,
    }),
  });
