/**
 * The gRPC service `v1alpha1.Pods` (KEP-4188). Local clients use it to read the node's pods with the kubelet's own
 * status, even while no API server is reachable.
 */
import { encodeProtobufMessage, kinds, semanticallyEqual, resolveStructType } from "#api/index.ts";
import type { Pod, PodStatus } from "#api/types/core.v1.ts";
import {
  bytes,
  byteArrays,
  int,
  message,
  type MessageOf,
  type GrpcMethod,
  RpcError,
  type ServerCall,
  streamMethod,
  string,
  unaryMethod,
} from "#lib/grpc/index.ts";
import { mergeConditions } from "../pod/status-writer.ts";

const Empty = message({});
const WatchPodsEvent = message({ type: int(1), pod: bytes(2) });
const ListPodsResponse = message({ pods: byteArrays(1) });
const GetPodRequest = message({ podUID: string(1) });
const GetPodResponse = message({ pod: bytes(1) });
const eventTypes = { ADDED: 1, MODIFIED: 2, DELETED: 3, INITIAL_SYNC_COMPLETE: 4 } as const;

type Watcher = ServerCall<MessageOf<typeof WatchPodsEvent>>;

/** A watch is closed once this many bytes are queued for its client. */
const queuedBytesMax = 16 * 2 ** 20;

export class PodsApi {
  /** False until every pod on the node has a worker. */
  isReady = false;
  /** Keyed by pod UID. */
  readonly #pods = new Map<string, Pod>();
  readonly #watchers = new Set<Watcher>();

  readonly methods: ReadonlyMap<string, GrpcMethod> = new Map<string, GrpcMethod>([
    ["/v1alpha1.Pods/ListPods", unaryMethod(Empty, ListPodsResponse, () => ({ pods: this.#list().map(encode) }))],
    ["/v1alpha1.Pods/GetPod", unaryMethod(GetPodRequest, GetPodResponse, ({ podUID }) => ({ pod: this.#get(podUID) }))],
    [
      "/v1alpha1.Pods/WatchPods",
      streamMethod(Empty, WatchPodsEvent, (call) => ({
        onMessage: () => this.#watch(call),
        onEnd: () => undefined,
        onDrained: () => undefined,
        onClosed: () => void this.#watchers.delete(call),
      })),
    ],
  ]);

  set(pod: Pod, status: PodStatus): void {
    const uid = pod.metadata.uid;
    const old = this.#pods.get(uid);
    const next = { ...pod, status: mergeConditions(mergeConditions(status, pod.status), old && ownOf(old, status)) };
    this.#pods.set(uid, next);
    if (this.#watchers.size === 0 || (old && semanticallyEqual(old, next))) return;
    this.#send(old ? eventTypes.MODIFIED : eventTypes.ADDED, next);
  }

  delete(podUid: string): void {
    const old = this.#pods.get(podUid);
    if (this.#pods.delete(podUid) && this.#watchers.size > 0) this.#send(eventTypes.DELETED, old!);
  }

  #list(): readonly Pod[] {
    if (!this.isReady) throw new RpcError("FailedPrecondition", "Kubelet is initializing");
    return [...this.#pods.keys()].sort().map((uid) => this.#pods.get(uid)!);
  }

  #get(uid: string): Uint8Array {
    const pod = this.#list().find(({ metadata }) => metadata.uid === uid);
    if (!pod) throw new RpcError("NotFound", `pod with UID ${uid} not found`);
    return encode(pod);
  }

  #watch(call: Watcher): void {
    for (const pod of this.#list()) call.send({ type: eventTypes.ADDED, pod: encode(pod) });
    call.send({ type: eventTypes.INITIAL_SYNC_COMPLETE });
    this.#watchers.add(call);
  }

  #send(type: number, pod: Pod): void {
    const event = { type, pod: encode(pod) };
    for (const call of this.#watchers) {
      if (call.queuedBytes <= queuedBytesMax) call.send(event);
      else call.end(new RpcError("ResourceExhausted", "the client reads too slowly; watch again"));
    }
  }
}

/**
 * Returns the kubelet's previous conditions. Their transition times must be kept until the API server has stored the
 * conditions.
 */
const ownOf = (old: Pod, status: PodStatus): PodStatus => ({
  ...status,
  conditions: old.status!.conditions!.filter(({ type }) => status.conditions?.some((each) => each.type === type)),
});

const encode = (pod: Pod): Uint8Array => encodeProtobufMessage(pod, resolveStructType(kinds.pods.type));
