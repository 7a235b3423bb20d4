/** Arranges a service's objects in the order in which a request passes them: route, Service, workload, pod. */
import { allPortsAnnotation, isControlledBy, virtualIpAnnotation } from "#api/index.ts";
import type { ReplicaSet } from "#api/types/apps.v1.ts";
import type { Pod, Service } from "#api/types/core.v1.ts";
import { podState, type StatusTone, withoutVirtualIps } from "#dashboard/model/index.ts";
import type { ApplicationService } from "./applications.ts";

export interface ResourceTreeNode {
  /** Usually one object. Several Services or Ingress rules that lead to the same pods share a branch. */
  readonly items: readonly ResourceTreeItem[];
  readonly children: readonly ResourceTreeNode[];
}

export interface ResourceTreeItem {
  readonly kind: string;
  readonly name: string;
  /** In the API's own words, such as `Running · m1` or `10.43.0.7:80`. */
  readonly note: string;
  readonly tone?: StatusTone;
}

export function resourceTreeOf(part: ApplicationService, replicaSets: readonly ReplicaSet[]): ResourceTreeNode {
  const { resource, workload, services, routes, pods, tone, counts } = part;
  const podBranch = (pod: Pod): ResourceTreeNode => {
    const state = part.stranded.includes(pod) ? ({ status: "Unknown", tone: "bad" } as const) : podState(pod);
    const note = [state.status, pod.spec?.nodeName].filter(Boolean).join(" · ");
    return { items: [{ kind: "Pod", name: pod.metadata.name, note, tone: state.tone }], children: [] };
  };
  const sets = replicaSets
    .filter((set) => isControlledBy(set, workload))
    .filter((set) => set.spec?.replicas || pods.some((pod) => isControlledBy(pod, set)));
  const setBranch = (set: ReplicaSet): ResourceTreeNode => {
    const revision = set.metadata.annotations?.["deployment.kubernetes.io/revision"];
    return {
      items: [{ kind: "ReplicaSet", name: set.metadata.name, note: revision ? `#${revision}` : "" }],
      children: pods.filter((pod) => isControlledBy(pod, set)).map(podBranch),
    };
  };
  const direct = pods.filter((pod) => !sets.some((set) => isControlledBy(pod, set)));
  const own: ResourceTreeNode = {
    items: [{ kind: resource.kind, name: workload.metadata.name, note: counts?.join(" / ") ?? "", tone }],
    children: [...sets.map(setBranch), ...direct.map(podBranch)],
  };
  const rules = routes.map(({ ingress, host, path, service }) => ({
    kind: "Ingress",
    name: ingress,
    note: host + path + (services.length > 1 ? ` → ${service}` : ""),
  }));
  const isRouted = ({ metadata }: Service) => routes.some(({ service }) => service === metadata.name);
  const routedFirst = [...services.filter(isRouted), ...withoutVirtualIps(services).filter((each) => !isRouted(each))];
  return above(rules, above(routedFirst.map(serviceItem), own));
}

const above = (items: readonly ResourceTreeItem[], child: ResourceTreeNode): ResourceTreeNode =>
  items.length === 0 ? child : { items, children: [child] };

function serviceItem({ metadata, spec: { type, clusterIP, ports = [] } = {} }: Service): ResourceTreeItem {
  const portList = metadata.annotations?.[allPortsAnnotation] ? "1–65535" : ports.map(({ port }) => port).join(", ");
  const note = [clusterIP === "None" && !metadata.annotations?.[virtualIpAnnotation] ? "Headless" : type, portList];
  return { kind: "Service", name: metadata.name, note: note.filter(Boolean).join(" · ") };
}
