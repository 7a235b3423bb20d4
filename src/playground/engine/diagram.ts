/** Computes the data for the cluster diagram. Pure. */
import { controllerOf, isControlledBy, keyOf, type KubeObject, serviceNameLabel } from "#api/index.ts";
import type { Deployment, ReplicaSet } from "#api/types/apps.v1.ts";
import type { Node, Pod, Service } from "#api/types/core.v1.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import type { Ingress } from "#api/types/networking.v1.ts";
import { nodeState, podState, ingressRoutesOf, type StatusTone } from "#dashboard/model/index.ts";
import type { ClusterNode } from "#lab/library/public.ts";

export interface ClusterDiagram {
  readonly nowMs: number;
  readonly nodes: readonly NodeModel[];
  /** Pods that are not on any node. */
  readonly waitingPods: readonly PodModel[];
  readonly owners: readonly OwnerModel[];
  readonly services: readonly ServiceModel[];
  readonly routes: readonly RouteModel[];
}

export interface NodeModel extends Pick<ClusterNode, "name" | "isServer" | "isUp" | "isPartitioned" | "raft"> {
  /** As reported by the API, which detects a node failure only after some seconds. */
  readonly state: "ready" | "cordoned" | "notReady";
  readonly pods: readonly PodModel[];
}

export interface PodModel {
  readonly uid: string;
  readonly namespace: string;
  readonly name: string;
  readonly status: string;
  readonly tone: StatusTone;
  /** Color index from 0 to 5, which is the same for all pods of one owner. */
  readonly color: number;
}

/** A controller's object with what it owns: a Deployment has ReplicaSets, and any other owner has pods. */
export interface OwnerModel {
  readonly uid: string;
  readonly kind: string;
  readonly name: string;
  /** The desired number of pods, for a Deployment or ReplicaSet. */
  readonly replicas?: number | undefined;
  readonly owned: readonly OwnerModel[];
  readonly pods: readonly PodModel[];
}

export interface EndpointModel {
  readonly address: string;
  readonly pod: string | undefined;
  readonly isReady: boolean;
}

export interface ServiceModel {
  readonly label: string;
  readonly type: string;
  /** Undefined for a Service without an address. */
  readonly url: string | undefined;
  /** The pods that receive requests. */
  readonly podUids: readonly string[];
  readonly endpoints: readonly EndpointModel[];
}

export interface RouteModel {
  readonly url: string;
  readonly service: string;
}

export interface ClusterState {
  readonly nowMs: number;
  readonly machines: readonly ClusterNode[];
  readonly nodes: readonly Node[];
  readonly pods: readonly Pod[];
  readonly deployments: readonly Deployment[];
  readonly replicaSets: readonly ReplicaSet[];
  readonly services: readonly Service[];
  readonly endpointSlices: readonly EndpointSlice[];
  readonly ingresses: readonly Ingress[];
}

export function clusterDiagramOf(state: ClusterState): ClusterDiagram {
  const { nowMs, machines, nodes, pods, services, endpointSlices, ingresses } = state;
  const nodeOf = ({ spec }: Pod) => machines.find(({ name }) => name === spec?.nodeName)?.name;
  const placed = Map.groupBy(pods.toSorted(byAge), nodeOf);
  const podsAt = (name: string | undefined) => (placed.get(name) ?? []).map(podModelOf);
  return {
    nowMs,
    nodes: machines.map(({ name, isServer, isUp, isPartitioned, raft }) => {
      const node = nodes.find(({ metadata }) => metadata.name === name);
      return {
        name,
        isServer,
        isUp,
        isPartitioned,
        raft,
        state: node ? nodeState(node).state : "notReady",
        pods: isUp ? podsAt(name) : podsAt(name).map(withoutPower),
      };
    }),
    waitingPods: podsAt(undefined),
    owners: ownersOf(state),
    services: services.filter(isApplication).map((service) => serviceModelOf(service, endpointSlices, machines)),
    routes: ingresses.flatMap(ingressRoutesOf).map(({ host, path, service }) => ({
      url: `http://${host.replace(/^\*$/, reachableMachineOf(machines).name).replace("*", "www")}${path}`,
      service,
    })),
  };
}

const isReachable = ({ isUp, isPartitioned }: ClusterNode): boolean => isUp && !isPartitioned;

/** Falls back to the first machine if none is reachable. */
export const reachableMachineOf = (machines: readonly ClusterNode[]): ClusterNode =>
  machines.find(isReachable) ?? machines[0]!;

/** New objects come last, so that existing objects keep their positions. */
const byAge = (a: KubeObject, b: KubeObject): number => (orderOf(a) < orderOf(b) ? -1 : 1);
const orderOf = (object: KubeObject): string => `${object.metadata.creationTimestamp} ${keyOf(object)}`;

/** Other controllers, such as StatefulSets and Jobs, are known only from the owner references of their pods. */
function ownersOf({ machines, pods, deployments, replicaSets }: ClusterState): readonly OwnerModel[] {
  const isOff = ({ spec }: Pod) => machines.some(({ name, isUp }) => name === spec?.nodeName && !isUp);
  const byOwner = Map.groupBy(pods.toSorted(byAge), (pod) => controllerOf(pod)?.uid);
  const podsOf = (uid: string) =>
    (byOwner.get(uid) ?? []).map((pod) => (isOff(pod) ? withoutPower(podModelOf(pod)) : podModelOf(pod)));
  const sets = replicaSets.toSorted(byAge);
  const readMetric = (kind: string, object: Deployment | ReplicaSet): OwnerModel => {
    const { uid = "", name = "" } = object.metadata;
    const owned = sets.filter((set) => isControlledBy(set, object)).map((set) => readMetric("ReplicaSet", set));
    return { uid, kind, name, replicas: object.spec?.replicas, owned, pods: podsOf(uid) };
  };
  const others = [...byOwner.values()].flatMap(([pod]) => controllerOf(pod) ?? []);
  return [
    ...deployments.toSorted(byAge).map((each) => readMetric("Deployment", each)),
    ...sets
      .filter((set) => !deployments.some((each) => isControlledBy(set, each)))
      .map((set) => readMetric("ReplicaSet", set)),
    ...others
      .filter(({ uid }) => !sets.some(({ metadata }) => metadata.uid === uid))
      .map(({ uid, kind, name }) => ({ uid, kind, name, owned: [], pods: podsOf(uid) })),
  ];
}

const terminating: Pick<PodModel, "status" | "tone"> = { status: "Terminating", tone: "busy" };

function podModelOf(pod: Pod): PodModel {
  const { uid = "", namespace = "", name = "" } = pod.metadata;
  // kubectl shows the exit status of a deleted pod's containers for a moment, which looks like a failure.
  const { status, tone } = pod.metadata.deletionTimestamp ? terminating : podState(pod);
  const color = Array.from(controllerOf(pod)?.name ?? name).reduce((sum, letter) => sum + letter.charCodeAt(0), 0) % 6;
  return { uid, namespace, name, status, tone, color };
}

/** For pods on a powered-off node, the API still shows the last reported status, which is often "Running". */
const withoutPower = (pod: PodModel): PodModel => ({ ...pod, status: "Lost", tone: "idle" });

const isApplication = (service: Service): boolean =>
  service.metadata.namespace !== "kube-system" && keyOf(service) !== "default/kubernetes";

function serviceModelOf(
  { metadata, spec, status }: Service,
  slices: readonly EndpointSlice[],
  machines: readonly ClusterNode[],
): ServiceModel {
  const { namespace, name = "" } = metadata;
  const [{ port, nodePort } = { port: undefined }] = spec?.ports ?? [];
  const balancer = status?.loadBalancer?.ingress?.find(({ ip }) =>
    machines.every((machine) => machine.address !== ip || isReachable(machine)),
  )?.ip;
  const inner = port && spec?.clusterIP?.includes(".") ? `${spec.clusterIP}:${port}` : undefined;
  const address = balancer
    ? `${balancer}:${port}`
    : nodePort
      ? `${reachableMachineOf(machines).name}:${nodePort}`
      : inner;
  const all = slices
    .filter((each) => each.metadata.namespace === namespace && each.metadata.labels?.[serviceNameLabel] === name)
    .flatMap((slice) => slice.endpoints ?? []);
  const podUids = all.flatMap(({ conditions, targetRef }) =>
    conditions?.ready === false ? [] : (targetRef?.uid ?? []),
  );
  const endpoints = all.map(({ addresses, conditions, targetRef }) => ({
    address: addresses[0] ?? "",
    pod: targetRef?.name,
    isReady: conditions?.ready !== false,
  }));
  const label = namespace === "default" ? name : `${name}.${namespace}`;
  return { label, type: spec?.type ?? "", url: address && `http://${address}`, podUids, endpoints };
}
