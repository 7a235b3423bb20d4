/**
 * Computes the Service update for a new `LoadBalancerPlan` (the addresses assigned to the Service, or the reason that it has
 * none), with the same Events as upstream's service controller. Pure.
 */
import {
  announcersAnnotation,
  announcingNodesOf,
  findCondition,
  formatTime,
  usesBuiltInLoadBalancer,
  loadBalancerCondition,
  removeCondition,
  semanticallyEqual,
  setCondition,
} from "#api/index.ts";
import type { EventReport } from "#api/client/index.ts";
import type { LoadBalancerIngress, Service } from "#api/types/core.v1.ts";
import { type LoadBalancerPlan, loadBalancerIngressOf } from "./input.ts";

export interface ServiceChange {
  /** Written to `/status`, which also accepts metadata changes. */
  readonly next: Service;
  readonly events: readonly EventReport[];
}

/** Blocks a Service's removal until its addresses are released. */
const cleanupFinalizer = "service.kubernetes.io/load-balancer-cleanup";

/** Returns undefined if nothing changes. */
export function planServiceStatus(
  service: Service,
  balance: LoadBalancerPlan,
  nowMs: number,
): ServiceChange | undefined {
  const { metadata, status } = service;
  const { ingress, problem, announcers = [] } = balance;
  const before = findCondition(status?.conditions, loadBalancerCondition);
  const at = formatTime(nowMs);
  const condition = {
    type: loadBalancerCondition,
    ...(ingress.length > 0
      ? ({ status: "True", reason: problem === undefined ? "Balanced" : "Impaired" } as const)
      : ({ status: "False", reason: balance.isRefused ? "PortInUse" : "Pending" } as const)),
    message: problem ?? "the Service has its addresses",
    lastTransitionTime: at,
  };
  const isNew = !hasFinalizer(service);
  const next: Service = {
    ...service,
    metadata: {
      ...withAnnouncers(metadata, announcers),
      finalizers: isNew ? [...(metadata.finalizers ?? []), cleanupFinalizer] : metadata.finalizers!,
    },
    status: {
      ...status,
      loadBalancer: ingress.length > 0 ? { ingress: [...ingress] } : {},
      conditions: setCondition(status?.conditions, condition, at),
    },
  };
  const isMoved = announcers.join() !== announcingNodesOf(service).join();
  if (!isNew && !isMoved && semanticallyEqual(next.status, status, "status")) return undefined;
  const events: EventReport[] = [];
  if (isNew) events.push(normal("EnsuringLoadBalancer", "Ensuring load balancer"));
  if (problem !== undefined && problem !== before?.message) {
    const message = `Error syncing load balancer: failed to ensure load balancer: ${problem}`;
    events.push({ type: "Warning", reason: "SyncLoadBalancerFailed", message });
  }
  const old = addressesOf(loadBalancerIngressOf(service));
  if (ingress.length > 0 && old === "") events.push(normal("EnsuredLoadBalancer", "Ensured load balancer"));
  else if (ingress.length > 0 && (isMoved || old !== addressesOf(ingress))) {
    events.push(normal("UpdatedLoadBalancer", "Updated load balancer with new hosts"));
  }
  return { next, events };
}

/**
 * Plans the update for a Service that is being deleted or is no longer a LoadBalancer. The write releases its
 * addresses.
 */
export function planLoadBalancerCleanup(service: Service): ServiceChange {
  const { metadata, status } = service;
  const conditions = removeCondition(status?.conditions, loadBalancerCondition);
  return {
    next: {
      ...service,
      metadata: {
        ...withAnnouncers(metadata, []),
        finalizers: (metadata.finalizers ?? []).filter((each) => each !== cleanupFinalizer),
      },
      status: { loadBalancer: {}, ...(conditions.length > 0 ? { conditions } : {}) },
    },
    events: [
      normal("DeletingLoadBalancer", "Deleting load balancer"),
      normal("DeletedLoadBalancer", "Deleted load balancer"),
    ],
  };
}

function withAnnouncers(metadata: Service["metadata"], announcers: readonly string[]): Service["metadata"] {
  const { [announcersAnnotation]: _, ...others } = metadata.annotations ?? {};
  if (announcers.length === 0) return { ...metadata, annotations: others };
  return { ...metadata, annotations: { ...others, [announcersAnnotation]: announcers.join() } };
}

export type LoadBalancerAction = "balance" | "release" | "none";

/**
 * `isOn` is false if load balancing is disabled, in which case the controller only releases addresses that it assigned
 * earlier.
 */
export function loadBalancerActionFor(service: Service, isOn: boolean): LoadBalancerAction {
  const { metadata, spec } = service;
  const isBalancer = spec?.type === "LoadBalancer";
  if (isBalancer && spec.loadBalancerClass !== undefined) return "none";
  if (isOn && isBalancer && metadata.deletionTimestamp === undefined) return "balance";
  return usesBuiltInLoadBalancer(service) || (isOn && hasFinalizer(service)) ? "release" : "none";
}

const hasFinalizer = ({ metadata }: Service): boolean => metadata.finalizers?.includes(cleanupFinalizer) === true;
const addressesOf = (ingress: readonly LoadBalancerIngress[]): string => ingress.map(({ ip }) => ip).join();
const normal = (reason: string, message: string): EventReport => ({ type: "Normal", reason, message });
