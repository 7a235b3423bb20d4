/**
 * The controller framework. A controller has a name, RBAC permissions, watches that enqueue keys, and a reconcile
 * function that makes the cluster match the object with that key. Reconciliation is level-triggered: the function is
 * not told which event enqueued the key.
 */
import type {
  Client,
  EventRecorder,
  Informer,
  InformerChange,
  InformerSet,
  ReconcileResult,
  ResourceReference,
} from "#api/client/index.ts";
import { keyOf, type KubeObject } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { World } from "#lib/base/index.ts";
import type { ProxyPorts, ReservedPorts } from "./load-balancer/input.ts";
import type { ServedKinds } from "./shared/served-kinds.ts";

/** An RBAC rule in the controller's role. */
export interface PolicyRule {
  readonly apiGroups: readonly string[];
  readonly resources: readonly string[];
  readonly verbs: readonly string[];
  readonly resourceNames?: readonly string[];
}

/** Required by controllers that record Events. */
export const eventPermission: PolicyRule = {
  apiGroups: ["", "events.k8s.io"],
  resources: ["events"],
  verbs: ["create", "patch", "update"],
};

interface ControllerIdentity {
  /** Unique controller name, also used for its work queue. */
  readonly name: string;
  /** The kube-system ServiceAccount that the controller acts as, named as upstream. Defaults to `name`. */
  readonly identity?: string;
  /** Permissions for the controller's own client. Informers read under a separate identity. */
  readonly permissions: readonly PolicyRule[];
  /** Maximum number of keys reconciled concurrently. */
  readonly concurrency: number;
  /** Runs even when controllers are disabled, like the controllers that upstream embeds in its API server. */
  readonly isAlwaysOn?: true;
}

/** `More` is the type of any options that a feature's controllers need in addition to `ControllerOptions`. */
export interface ControllerDescriptor<More = unknown> extends ControllerIdentity {
  readonly setUp: (context: ControllerContext<More>) => ControllerImplementation;
}

export interface ControllerContext<More = unknown> {
  readonly world: World;
  /** Authenticated as the controller's identity. */
  readonly client: Client;
  /** Shared by all controllers. Do not mutate cached objects. */
  readonly informers: InformerSet;
  /** All served kinds, including custom resources and aggregated APIs. */
  readonly kinds: ServedKinds;
  readonly recorder: EventRecorder;
  readonly options: ControllerOptions & More;
}

export interface ControllerImplementation {
  readonly watches: readonly Watch[];
  reconcile(key: string): Promise<ReconcileResult>;
  /** Describes a lasting failure that the controller cannot record in any object. */
  problem?(): string | undefined;
  /** Stops anything that `setUp` started other than the watches. */
  stop?(): void;
}

/** A controller for one kind. Every change to an object of that kind enqueues the object's key. */
export interface KindController<T extends KubeObject, More> extends ControllerIdentity {
  readonly for: ResourceReference<T>;
  /** Selects the objects whose changes are enqueued. Defaults to all objects. */
  readonly filter?: (object: T) => boolean;
  setUp(context: ControllerContext<More>, objects: Informer<T>): KindControllerImplementation<T>;
}

export interface KindControllerImplementation<T extends KubeObject> {
  /** Additional watches that enqueue keys. */
  readonly watches?: readonly Watch[];
  /** Per-key controller state, which is cleared when the object is deleted. */
  readonly memories?: readonly PerKeyState[];
  /** Called for an existing object once all `memories` have caught up. */
  reconcile(object: T, key: string): Promise<ReconcileResult>;
  /** Called instead of `reconcile` when the object no longer exists. */
  readonly cleanUp?: (key: string) => Promise<void>;
  /** Stops anything that `setUp` started other than the watches. */
  stop?(): void;
}

export interface PerKeyState {
  forget(key: string): void;
  /**
   * Returns false until the informers reflect the controller's writes for this key. Reconciling earlier would repeat
   * those writes.
   */
  isCaughtUp?(key: string): boolean;
}

/** Requeue delay while the informers catch up. The informer event usually enqueues the key sooner. */
export const staleCacheRequeueMs = 100;

export function defineController<T extends KubeObject, More = unknown>(
  definition: KindController<T, More>,
): ControllerDescriptor<More> {
  const { for: resource, filter, setUp, ...identity } = definition;
  return {
    ...identity,
    setUp(context) {
      const objects = context.informers.informer(resource);
      const { watches = [], memories = [], reconcile, cleanUp, stop } = setUp(context, objects);
      const keysOf = (object: T) => (!filter || filter(object) ? [keyOf(object)] : []);
      return {
        ...(stop && { stop }),
        watches: [watch(objects, keysOf), ...watches],
        async reconcile(key) {
          const object = objects.get(key);
          if (object === undefined) {
            for (const each of memories) each.forget(key);
            await cleanUp?.(key);
            return undefined;
          }
          const isCaughtUp = memories.every((each) => each.isCaughtUp?.(key) ?? true);
          return isCaughtUp ? reconcile(object, key) : { requeueAfterMs: staleCacheRequeueMs };
        },
      };
    },
  };
}

export interface ControllerOptions {
  /** The cluster CA in PEM format, published as `kube-root-ca.crt`. */
  readonly rootCa: string;
  /** The `kid` of new ServiceAccount tokens. Tokens in Secrets with a different `kid` are reissued. */
  readonly tokenKeyId?: string;
  /** If unset, CertificateSigningRequests are not signed. */
  readonly certificateSigner?: CertificateSigner;
  /** The range from which node pod CIDRs are allocated: `10.42.0.0/16`, or one CIDR per IP family, comma-separated. */
  readonly clusterCidr: string;
  /** The DNS Service's cluster IP. Unset if built-in DNS is disabled. */
  readonly dnsAddress?: string;
  /** If unset, LoadBalancer Services are left to an external controller. */
  readonly loadBalancer?: LoadBalancerOptions;
  /**
   * Tells the load balancer controller which node ports an HTTP proxy occupies. `watch` must enqueue `key` when they
   * change.
   */
  readonly followProxyPorts?: (
    context: ControllerContext,
    key: string,
  ) => {
    readonly watch: Watch;
    /** Resolves once `current` knows all routes. */
    readonly loaded: () => Promise<void>;
    readonly current: () => ProxyPorts | undefined;
  };
  /** Enables the VolumeSnapshot API and its controllers. */
  readonly volumeSnapshots?: boolean;
  /** Components turned off with `--disable`. Used to record Events on objects that depend on them. */
  readonly disabledParts?: ReadonlySet<string>;
  /** Heartbeat timeout for nodes without a Lease. Nodes with a Lease use its `leaseDurationSeconds`. */
  readonly nodeMonitorGraceMs?: number;
  /** If unset, every VolumeMove fails. */
  readonly chooseNodeForVolumes?: ChooseNodeForVolumes;
  /**
   * Maps each pod to the node on which the scheduler would put its replacement, if any. Earlier pods choose first. If
   * unset, a node shutdown moves no pods.
   */
  readonly placeReplacements?: (pods: readonly Pod[]) => Promise<ReadonlyMap<Pod, string | undefined>>;
  /** If unset, node liveness is based only on Lease and status updates. */
  readonly liveNodes?: LiveNodes;
  /** If unset, pod eviction is based only on missed heartbeats. */
  readonly probeNodes?: ProbeNodes;
  /** The quota of the store. The objects of deleted namespaces take a share of it. */
  readonly storeBytesMax?: number;
  /** Number of terminated pods to keep before deleting the oldest. Upstream's default is 12500; 0 keeps all. */
  readonly terminatedPodThreshold?: number;
  /** How long a pod may be bound to a nonexistent node before the pod is deleted. */
  readonly orphanedPodQuarantineMs?: number;
}

/** The set of nodes that have sent a heartbeat within `heartbeatTtlMs`. */
export interface LiveNodes {
  readonly synced: Promise<void>;
  has(node: string): boolean;
  subscribe(onChange: (node: string) => void): () => void;
}

/**
 * Asks the scheduler plugins for a node where the pods would fit if their volumes moved with them. `targetNodeName` restricts the
 * choice to one node, and `candidates` to several.
 */
export type ChooseNodeForVolumes = (move: {
  readonly volumeNames: readonly string[];
  readonly pods: readonly Pod[];
  readonly sourceNodeName: string;
  readonly targetNodeName: string | undefined;
  readonly candidates?: readonly string[] | undefined;
}) => Promise<{ readonly nodeName: string } | { readonly reason: string }>;

export interface LoadBalancerOptions extends ReservedPorts {
  /** Networks that no address pool may overlap. Maps each name to comma-separated CIDRs. */
  readonly networks: ReadonlyMap<string, string>;
  /** See `LoadBalancerInput`. */
  readonly hasForeignProxy?: boolean;
  readonly apiAddress?: string | undefined;
}

/**
 * Probes the kubelets of unresponsive nodes from several servers. `onAnswer` is called as soon as a node responds,
 * again if a better response arrives, and with `none` if no server could reach the node. The promise resolves after the
 * last call.
 */
export type ProbeNodes = (targets: readonly ProbeTarget[], onAnswer: OnNodeProbeResult) => Promise<void>;

export type OnNodeProbeResult = (node: string, answer: NodeProbeResult) => void;

export interface ProbeTarget {
  readonly name: string;
  readonly address: string;
  readonly port: number;
  /**
   * Set if not every server can reach the node at `address`. Lists the servers that can reach it and the address each
   * one uses.
   */
  readonly reachableAddress?: readonly (readonly [server: string, address: string])[];
}

/** How the node's kernel responded to a TCP connection attempt. `none` means a timeout or no route. */
export type NodeProbeResult = "accepted" | "refused" | "none";

/** Signs certificates with the CA that belongs to the signer name. */
export interface CertificateSigner {
  /** Takes and returns PEM. Rejects a request that is not signed with its own key. */
  sign(request: string, options: CertificateOptions): Promise<string>;
  /** Records a user's certificate, so that it can be listed and revoked. It is published only if this resolves. */
  record?(certificate: string, of: { readonly requester: string; readonly nowMs: number }): Promise<unknown>;
}

export interface CertificateOptions {
  /** Selects the CA. `kubernetes.io/kubelet-serving` has a separate CA, because API clients must not trust kubelets. */
  readonly signerName: string;
  /** The exact user and groups that the certificate must identify. */
  readonly subject: { readonly commonName: string; readonly organizations: readonly string[] };
  readonly usages: readonly string[];
  readonly nowMs: number;
  readonly validSeconds: number;
}

/** Adds keys to the controller's queue. */
export interface Watch {
  readonly synced: Promise<void>;
  start(enqueue: (key: string) => void): () => void;
}

/** Maps changed objects to keys. An update enqueues the keys of both the old and the new object. */
export function watch<T extends KubeObject>(informer: Informer<T>, keysOf: (object: T) => readonly string[]): Watch {
  return watchChanges(informer, (change, enqueue) => {
    // Hot path: runs for every pod change in every controller that watches pods.
    const keys = keysOf(change.object);
    for (const key of keys) enqueue(key);
    if (change.type !== "updated") return;
    for (const key of keysOf(change.old)) if (!keys.includes(key)) enqueue(key);
  });
}

/** Like `watch`, but passes the whole change to the callback so that it can compare the old and new object. */
export function watchChanges<T extends KubeObject>(
  informer: Informer<T>,
  onChange: (change: InformerChange<T>, enqueue: (key: string) => void) => void,
): Watch {
  return { synced: informer.synced, start: (enqueue) => informer.subscribe((change) => onChange(change, enqueue)) };
}
