/** The objects that problems are derived from, and the API paths that clients read them from. */
import type {
  ClusterImage,
  DeletedClaim,
  LocalVolumeInventory,
  VolumeMove,
  VolumeSnapshotContent,
} from "../bundled/index.ts";
import type {
  MutatingWebhookConfiguration,
  ValidatingWebhookConfiguration,
} from "../types/admissionregistration.v1.ts";
import type { APIService } from "../types/apiregistration.v1.ts";
import type { DaemonSet, Deployment, ReplicaSet, StatefulSet } from "../types/apps.v1.ts";
import type { HorizontalPodAutoscaler } from "../types/autoscaling.v2.ts";
import type { CronJob, Job } from "../types/batch.v1.ts";
import type { Lease } from "../types/coordination.v1.ts";
import type {
  Event,
  Namespace,
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  Pod,
  Service,
} from "../types/core.v1.ts";
import type { ObjectMeta } from "../types/meta.v1.ts";
import type { Ingress } from "../types/networking.v1.ts";
import type { ComponentProblem } from "./component-definitions.ts";

/**
 * An absent list means unknown, for example because the user may not read it. Rules that need the list report nothing.
 */
export interface CoreClusterState {
  readonly nodes?: readonly Node[];
  readonly nodeLeases?: readonly Lease[];
  readonly pods?: readonly Pod[];
  readonly deployments?: readonly Deployment[];
  /** Only those that no Deployment has created. */
  readonly replicaSets?: readonly ReplicaSet[];
  readonly statefulSets?: readonly StatefulSet[];
  readonly daemonSets?: readonly DaemonSet[];
  readonly jobs?: readonly Job[];
  readonly cronJobs?: readonly CronJob[];
  readonly horizontalPodAutoscalers?: readonly HorizontalPodAutoscaler[];
  readonly services?: readonly Service[];
  readonly ingresses?: readonly Ingress[];
  readonly networkPolicies?: readonly { readonly metadata: ObjectMeta }[];
  readonly persistentVolumeClaims?: readonly PersistentVolumeClaim[];
  readonly persistentVolumes?: readonly PersistentVolume[];
  readonly storageClasses?: readonly { readonly metadata: ObjectMeta }[];
  readonly localVolumeInventories?: readonly LocalVolumeInventory[];
  readonly deletedClaims?: readonly DeletedClaim[];
  readonly volumeMoves?: readonly VolumeMove[];
  readonly volumeSnapshotContents?: readonly VolumeSnapshotContent[];
  readonly namespaces?: readonly Namespace[];
  readonly apiServices?: readonly APIService[];
  readonly validatingWebhooks?: readonly ValidatingWebhookConfiguration[];
  readonly mutatingWebhooks?: readonly MutatingWebhookConfiguration[];
  readonly clusterImages?: readonly ClusterImage[];
  readonly secrets?: readonly { readonly metadata: ObjectMeta }[];
  /** Only Warning Events are needed. */
  readonly events?: readonly Event[];
  readonly members?: readonly StoreMember[];
  readonly certificates?: { readonly warnings: readonly CertificateWarning[] };
  readonly snapshotSchedule?: { readonly warnings: readonly SnapshotWarning[] };
}

/** State that only the calling client knows: the node on its machine, and which of its requests failed. */
export interface LocalNodeState {
  /** Why the API server is unreachable or not ready. */
  readonly apiFailure?: string | undefined;
  readonly unread?: readonly { readonly source: string; readonly cause: string }[];
  readonly localNode?: {
    readonly name: string;
    readonly components: readonly { readonly name: string; readonly problems?: readonly ComponentProblem[] }[];
    /** Present if the agent does not respond. `since` is an RFC 3339 time. */
    readonly agentFailure?: { readonly detail: string; readonly since?: string | undefined } | undefined;
    /** Why a worker cannot use the API. */
    readonly disconnection?: string | undefined;
    /** The other servers that are ready. Only checked on a server that has no leader. */
    readonly readyServers?: readonly string[] | undefined;
  };
}

/** One row of `agent member list`. */
export interface StoreMember {
  readonly name: string;
  readonly role: string;
  readonly isActive?: boolean;
  /** When the node is expected to be away, because it joins or an upgrade restarts it. RFC 3339. */
  readonly plannedDowntime?: { readonly start: string; readonly end: string };
  readonly lostEntries?: number;
  readonly storeFailure?: string;
  readonly awaitsPeering?: true;
  /** The floating API address, if this server holds it. */
  readonly apiAddress?: string;
}

export interface CertificateWarning {
  readonly node: string;
  readonly reason: "CertificateRenewalFailed" | "CertificateExpiring" | "CertificateNotYetValid" | "CaExpiring";
  readonly message: string;
}

export interface SnapshotWarning {
  readonly reason:
    "ScheduledSnapshotFailed" | "ScheduledSnapshotOverdue" | "ScheduledSnapshotMissing" | "OldSnapshotsNotDeleted";
  readonly node: string;
  readonly since: string;
  readonly message: string;
}

export interface ProblemSource {
  /** API path that lists the objects across all namespaces. */
  readonly path: string;
  /**
   * If true, the response is a Kubernetes list and the state holds its `items`. Otherwise the state holds the whole
   * response.
   */
  readonly isList: boolean;
  /** A client restricted to one namespace lists only that namespace's objects. */
  readonly isPerNamespace?: true;
  /** Request a PartialObjectMetadataList. */
  readonly metadataOnly?: true;
  /** The APIService of an add-on's CRD, such as `v1.example.com`. See `isSourceNeeded`. */
  readonly apiService?: string;
}

/**
 * An add-on's objects are read only if the cluster serves them, and only for all namespaces, because the add-on itself
 * may run in any namespace.
 */
export const isSourceNeeded = (
  { apiService }: ProblemSource,
  { apiServices }: CoreClusterState,
  namespace?: string,
): boolean =>
  apiService === undefined || (!namespace && (apiServices ?? []).some(({ metadata }) => metadata.name === apiService));

export const problemListSource = (path: string): ProblemSource => ({ path, isList: true });
export const namespacedProblemSource = (path: string): ProblemSource => ({
  ...problemListSource(path),
  isPerNamespace: true,
});

export const coreProblemSources: Readonly<Record<keyof CoreClusterState, ProblemSource>> = {
  nodes: problemListSource("/api/v1/nodes"),
  nodeLeases: problemListSource(
    "/apis/coordination.k8s.io/v1/leases?fieldSelector=metadata.namespace%3Dkube-node-lease",
  ),
  pods: namespacedProblemSource("/api/v1/pods"),
  deployments: namespacedProblemSource("/apis/apps/v1/deployments"),
  replicaSets: namespacedProblemSource("/apis/apps/v1/replicasets?labelSelector=%21pod-template-hash"),
  statefulSets: namespacedProblemSource("/apis/apps/v1/statefulsets"),
  daemonSets: namespacedProblemSource("/apis/apps/v1/daemonsets"),
  jobs: namespacedProblemSource("/apis/batch/v1/jobs"),
  cronJobs: namespacedProblemSource("/apis/batch/v1/cronjobs"),
  horizontalPodAutoscalers: namespacedProblemSource("/apis/autoscaling/v2/horizontalpodautoscalers"),
  services: namespacedProblemSource("/api/v1/services"),
  ingresses: namespacedProblemSource("/apis/networking.k8s.io/v1/ingresses"),
  networkPolicies: { ...namespacedProblemSource("/apis/networking.k8s.io/v1/networkpolicies"), metadataOnly: true },
  persistentVolumeClaims: namespacedProblemSource("/api/v1/persistentvolumeclaims"),
  persistentVolumes: problemListSource("/api/v1/persistentvolumes"),
  storageClasses: problemListSource("/apis/storage.k8s.io/v1/storageclasses"),
  localVolumeInventories: problemListSource("/apis/kubun.dev/v1alpha1/localvolumeinventories"),
  deletedClaims: problemListSource("/apis/kubun.dev/v1alpha1/deletedclaims"),
  volumeMoves: problemListSource("/apis/kubun.dev/v1alpha1/volumemoves"),
  volumeSnapshotContents: problemListSource("/apis/snapshot.storage.k8s.io/v1/volumesnapshotcontents"),
  namespaces: problemListSource("/api/v1/namespaces"),
  apiServices: problemListSource("/apis/apiregistration.k8s.io/v1/apiservices"),
  validatingWebhooks: problemListSource("/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations"),
  mutatingWebhooks: problemListSource("/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations"),
  clusterImages: problemListSource("/apis/kubun.dev/v1alpha1/clusterimages"),
  secrets: { ...namespacedProblemSource("/api/v1/secrets"), metadataOnly: true },
  events: namespacedProblemSource("/api/v1/events?fieldSelector=type%3DWarning"),
  members: { path: "/kubun/v1/members", isList: false },
  certificates: { path: "/kubun/v1/certificates/nodes", isList: false },
  snapshotSchedule: { path: "/kubun/v1/snapshots/schedule", isList: false },
};

/** The sources of the lists that a feature adds to the state. */
export type ProblemSourcesOf<State> = Readonly<Record<Exclude<keyof State, keyof CoreClusterState>, ProblemSource>>;

/** Such a server cannot update its Node, so it looks lost or shut down although it runs. */
export const hasFailedStore = ({ members = [] }: CoreClusterState, nodeName: string | undefined): boolean =>
  members.some(({ name, storeFailure }) => name === nodeName && storeFailure !== undefined);
