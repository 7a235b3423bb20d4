/**
 * Builds the ResourceClaim for a pod that requests devices as extended resources, with the same request names and
 * counts as upstream. Pure.
 */
import {
  deviceFinalizer,
  type Draft,
  extendedClaimAnnotation,
  isSidecar,
  parseQuantity,
  quantityValue,
} from "#api/index.ts";
import type { Container, ContainerExtendedResourceRequest, Pod } from "#api/types/core.v1.ts";
import type { DeviceRequest, ResourceClaim } from "#api/types/resource.v1.ts";
import { getKey } from "#lib/base/index.ts";

export interface ExtendedClaimPlan {
  readonly claim: Draft<ResourceClaim>;
  /** Maps the claim's requests to containers. */
  readonly mappings: readonly ContainerExtendedResourceRequest[];
}

/** `classes` maps resource names to DeviceClass names. */
export function planExtendedClaim(pod: Pod, classes: ReadonlyMap<string, string>): ExtendedClaimPlan {
  const { name = "", namespace, uid = "" } = pod.metadata;
  const resources = [...classes.keys()].sort().map((each) => planResource(pod, each));
  const requests = resources.flatMap(({ resourceName, requests }) =>
    requests.map(({ request, count }): DeviceRequest => {
      const deviceClassName = classes.get(resourceName)!;
      return { name: request, exactly: { deviceClassName, allocationMode: "ExactCount", count } };
    }),
  );
  const owner = { apiVersion: "v1", kind: "Pod", name, uid, controller: true };
  const metadata = {
    generateName: `${name}-extended-resources-`,
    namespace,
    annotations: { [extendedClaimAnnotation]: "true" },
    ownerReferences: [owner],
    finalizers: [deviceFinalizer],
  };
  return {
    claim: { metadata, spec: { devices: { requests: requests.sort((a, b) => (a.name < b.name ? -1 : 1)) } } },
    mappings: resources.flatMap((each) => each.mappings),
  };
}

interface ContainerRequest {
  /** Container index. */
  readonly at: number;
  readonly request: string;
  readonly count: number;
}

interface ResourcePlan {
  readonly resourceName: string;
  readonly requests: readonly ContainerRequest[];
  readonly mappings: readonly ContainerExtendedResourceRequest[];
}

/** An init container exits before the next container starts, so it can reuse the devices of later containers. */
function planResource({ spec }: Pod, resourceName: string): ResourcePlan {
  const initContainers = spec?.initContainers ?? [];
  const containers = [...initContainers, ...(spec?.containers ?? [])];
  const passes = ({ at }: ContainerRequest) => at < initContainers.length && !isSidecar(containers[at]);
  const requests = containers.flatMap((each, at) => requestsOf(each, at, resourceName));
  const longRunning = requests.filter((each) => !passes(each));
  const initOnly = requests.filter(passes).map((each) => reuse(each, longRunning));
  const [extra] = initOnly.filter(({ missing }) => missing > 0).sort((a, b) => b.missing - a.missing);
  const mappingOf = ({ at }: ContainerRequest, requestName: string): ContainerExtendedResourceRequest => {
    return { containerName: containers[at]!.name, resourceName, requestName };
  };
  return {
    resourceName,
    requests: extra ? [{ ...extra.by, count: extra.missing }, ...longRunning] : longRunning,
    mappings: [
      ...longRunning.map((each) => mappingOf(each, each.request)),
      ...initOnly.flatMap(({ by, used, missing }) => {
        return [...used, ...(missing > 0 ? [extra!.by] : [])].map(({ request }) => mappingOf(by, request));
      }),
    ],
  };
}

function requestsOf({ resources }: Container, at: number, resourceName: string): readonly ContainerRequest[] {
  const names = Object.keys(resources?.requests ?? {}).sort();
  const count = Number(quantityValue(parseQuantity(getKey(resources?.requests, resourceName) ?? "0")));
  return count > 0 ? [{ at, request: `container-${at}-request-${names.indexOf(resourceName)}`, count }] : [];
}

function reuse(by: ContainerRequest, longRunning: readonly ContainerRequest[]) {
  const used: ContainerRequest[] = [];
  let missing = by.count;
  for (const each of longRunning) {
    if (each.at < by.at || missing <= 0) continue;
    used.push(each);
    missing -= each.count;
  }
  return { by, used, missing: Math.max(0, missing) };
}
