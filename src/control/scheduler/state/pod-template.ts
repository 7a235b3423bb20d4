/**
 * A workload's pods mostly look the same to the scheduler, so they share a template that caches the data derived from a
 * pod. Pods with the same template fit on the same nodes, apart from their volumes and claims. Pure.
 */
import { equalJson } from "#lib/base/index.ts";
import { containersOf, controllerOf, findCondition, hasResourceClaims, isSidecar, type Labels } from "#api/index.ts";
import type { Container, ContainerStatus, Pod, Toleration } from "#api/types/core.v1.ts";
import type { OwnerReference } from "#api/types/meta.v1.ts";
import { Cache } from "#lib/cache/index.ts";
import { affinityTermsOf, type ParsedAffinityTerms } from "./parsed-affinity-terms.ts";
import { claimKeys, hasInlineDisks } from "../storage/claims.ts";
import { isExtendedResourceName, podRequests, type PodRequests, type Resources } from "./resources.ts";

export interface HostPort {
  /** Empty means all addresses. */
  readonly hostIP: string;
  readonly protocol: string;
  readonly port: number;
}

export interface PodTemplate extends PodRequests {
  /** The first pod with this template, from which other spec fields are read. */
  readonly pod: Pod;
  readonly namespace: string;
  readonly labels: Labels;
  readonly priority: number;
  /** The pod still uses resources, but does not count for topology spread. */
  readonly isTerminating: boolean;
  readonly hostPorts: readonly HostPort[];
  readonly tolerations: readonly Toleration[];
  readonly terms: ParsedAffinityTerms;
  /** Each container's image, named as in node status. */
  readonly images: readonly string[];
  readonly extendedResources: readonly string[];
  /** Equal for templates with the same requests and priority. */
  readonly requestsKey: string;
  /** Equal for templates with the same images. */
  readonly imagesKey: string;
  /** Equal for templates with the same node selector, node affinity and tolerations. */
  readonly nodesKey: string;
}

export interface PodInfo {
  readonly pod: Pod;
  readonly uid: string;
  readonly template: PodTemplate;
  /** The `namespace/name` of each of the pod's PersistentVolumeClaims. */
  readonly claims: readonly string[];
  /** The pod has volumes or devices, so it may fit on different nodes than its template's other pods. */
  readonly hasOwnNeeds: boolean;
}

/** Estimated size of a template or its inputs, excluding the pod, which the informer retains anyway. */
const templateBytes = 1_000;
const ageMs = 10 * 60_000;

interface LatestTemplate {
  readonly inputs: unknown;
  readonly template: PodTemplate;
}

export class PodTemplates {
  /** If a template is evicted, existing pods keep it and later pods share a new one. */
  readonly #byKey = new Cache<string, PodTemplate>({
    name: "pod-templates",
    bytesMax: 96 * 1024 * 1024,
    ageMs,
    bytesOf: () => templateBytes,
  });
  /**
   * The latest template by owner UID, or by namespace for unowned pods. An owner's next pod usually has the same
   * template. Comparing the pod with that template is much faster than serializing a cache key, especially if the pods
   * share parts of their specs.
   */
  readonly #latest = new Cache<string, LatestTemplate>({
    name: "pod-templates-by-owner",
    bytesMax: 12 * 1024 * 1024,
    ageMs,
    bytesOf: () => templateBytes,
  });

  podInfo(pod: Pod): PodInfo {
    const claims = claimKeys(pod);
    const hasOwnNeeds = claims.length > 0 || hasInlineDisks(pod) || hasResourceClaims(pod);
    return { pod, uid: pod.metadata.uid ?? "", template: this.templateOf(pod), claims, hasOwnNeeds };
  }

  templateOf(pod: Pod): PodTemplate {
    const controller = controllerOf(pod);
    const inputs = inputsOf(pod, controller);
    const owner = controller?.uid ?? pod.metadata.namespace ?? "";
    const latest = this.#latest.get(owner);
    if (latest && equalJson(inputs, latest.inputs)) return latest.template;
    const template = this.#byKey.getOrCreate(JSON.stringify(inputs), () => podTemplate(pod));
    this.#latest.set(owner, { inputs, template });
    return template;
  }
}

/** Returns everything that decides where a pod may go, apart from its volumes and claims. */
function inputsOf(pod: Pod, controller: OwnerReference | undefined): unknown {
  const { metadata, spec } = pod;
  return [
    metadata.namespace,
    metadata.labels,
    metadata.deletionTimestamp !== undefined,
    controller?.kind,
    controller?.name,
    spec?.containers.map(containerInputs),
    spec?.initContainers?.map(containerInputs),
    spec?.resources?.requests,
    spec?.overhead,
    spec?.nodeSelector,
    spec?.affinity,
    spec?.tolerations,
    spec?.topologySpreadConstraints,
    spec?.priority,
    spec?.preemptionPolicy,
    statusInputs(pod),
  ];
}

/** Returns the status fields that affect the pod's resource usage. Undefined for nearly all pods. */
function statusInputs({ spec, status }: Pod): unknown {
  if (!status) return undefined;
  const mappings = status.extendedResourceClaimStatus?.requestMappings;
  const resizing = findCondition(status.conditions, "PodResizePending")?.reason;
  const held = resizedOf(spec?.containers, status.containerStatuses);
  const heldByInit = resizedOf(spec?.initContainers, status.initContainerStatuses);
  const heldByPod = spec?.resources && status.resources && [status.resources.requests, status.allocatedResources];
  const isAny = mappings || resizing || held || heldByInit || heldByPod;
  return isAny ? [mappings, resizing, held, heldByInit, heldByPod] : undefined;
}

/**
 * Returns the resources of containers whose allocation differs from their request during a resize, or undefined if
 * there are none.
 */
function resizedOf(
  containers: readonly Container[] | undefined,
  statuses: readonly ContainerStatus[] | undefined,
): unknown {
  if (!statuses) return undefined;
  let resized: unknown[] | undefined;
  for (const { name, resources, allocatedResources = resources?.requests } of statuses) {
    const requested = containers?.find((each) => each.name === name)?.resources?.requests ?? {};
    const given = resources?.requests ?? allocatedResources;
    if (!given || (equalJson(given, requested) && equalJson(allocatedResources, requested))) continue;
    (resized ??= []).push([name, given, allocatedResources]);
  }
  return resized;
}

function containerInputs({ name, image, resources, ports, restartPolicy }: Container): unknown {
  return [name, image, resources?.requests, ports?.some((each) => each.hostPort) && ports, restartPolicy];
}

function podTemplate(pod: Pod): PodTemplate {
  const { spec, metadata } = pod;
  const priority = spec?.priority ?? 0;
  const { requests, scored } = podRequests(pod);
  const containers = containersOf(spec);
  const images = containers.map((each) => withTag(each.image ?? ""));
  return {
    pod,
    namespace: metadata.namespace ?? "",
    labels: metadata.labels,
    priority,
    isTerminating: metadata.deletionTimestamp !== undefined,
    requests,
    scored,
    hostPorts: hostPortsOf(pod),
    tolerations: spec?.tolerations ?? [],
    terms: affinityTermsOf(pod),
    images,
    imagesKey: images.join(),
    extendedResources: [...requests].flatMap(([name, amount]) =>
      isExtendedResourceName(name) && amount > 0 ? [name] : [],
    ),
    requestsKey: `${priority};${amountsKey(requests)};${amountsKey(scored)}`,
    nodesKey: JSON.stringify([spec?.nodeSelector, spec?.affinity?.nodeAffinity, spec?.tolerations]),
  };
}

function amountsKey(amounts: Resources): string {
  return [...amounts]
    .map(([name, amount]) => `${name}=${amount}`)
    .sort()
    .join();
}

function hostPortsOf(pod: Pod): HostPort[] {
  const { containers = [], initContainers = [] } = pod.spec ?? {};
  const running = [...containers, ...(initContainers ?? []).filter(isSidecar)];
  return running
    .flatMap((each) => each.ports ?? [])
    .filter((each) => (each.hostPort ?? 0) > 0)
    .map(({ hostIP = "", protocol = "TCP", hostPort }) => {
      return { hostIP: hostIP === "0.0.0.0" ? "" : hostIP, protocol, port: hostPort! };
    });
}

/** Nodes list an image without a tag as `latest`. */
function withTag(image: string): string {
  return image.lastIndexOf(":") > image.lastIndexOf("/") ? image : `${image}:latest`;
}
