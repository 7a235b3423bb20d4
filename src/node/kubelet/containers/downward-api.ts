/** The downward API: renders pod fields and resources as text. */
import { parseQuantity } from "#api/index.ts";
import type { Container, Pod, ResourceFieldSelector } from "#api/types/core.v1.ts";
import { getKey } from "#lib/base/index.ts";
import { specOf } from "../pod/pod-spec.ts";

/** Values that the downward API needs in addition to the Pod object. */
export interface DownwardApiInput {
  readonly nodeName: string;
  readonly hostIps: readonly string[];
  readonly podIps: readonly string[];
  readonly allocatable: Readonly<Record<string, string>>;
}

/** Returns undefined for an unknown field path. */
export function podFieldValue(pod: Pod, fieldPath: string, input: DownwardApiInput): string | undefined {
  const { metadata } = pod;
  const keyed = /^metadata\.(labels|annotations)\['(.*)'\]$/.exec(fieldPath);
  if (keyed) return getKey(metadata[keyed[1] as "labels" | "annotations"], keyed[2]!) ?? "";
  switch (fieldPath) {
    case "metadata.name":
      return metadata.name;
    case "metadata.namespace":
      return metadata.namespace;
    case "metadata.uid":
      return metadata.uid;
    case "metadata.labels":
      return formatMap(metadata.labels);
    case "metadata.annotations":
      return formatMap(metadata.annotations);
    case "spec.nodeName":
      return input.nodeName;
    case "spec.serviceAccountName":
      return specOf(pod).serviceAccountName ?? "";
    case "spec.restartPolicy":
      return specOf(pod).restartPolicy ?? "Always";
    case "status.hostIP":
      return input.hostIps[0] ?? "";
    case "status.hostIPs":
      return input.hostIps.join(",");
    case "status.podIP":
      return input.podIps[0] ?? "";
    case "status.podIPs":
      return input.podIps.join(",");
    default:
      return undefined;
  }
}

/** Returns one `key="value"` per line, sorted; values are quoted as in Go. */
function formatMap(map: Readonly<Record<string, string>> | undefined): string {
  return Object.entries(map ?? {})
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([key, value]) => `${key}=${JSON.stringify(value)}`)
    .join("\n");
}

/**
 * Returns a request or limit in units of the divisor, rounded up. A missing or zero limit falls back to the pod's limit,
 * then to the node's allocatable amount, except for huge pages.
 */
export function resourceFieldValue(
  pod: Pod,
  own: Container | undefined,
  selector: ResourceFieldSelector,
  input: DownwardApiInput,
): string {
  const spec = specOf(pod);
  const all = [...spec.containers, ...(spec.initContainers ?? [])];
  const container = selector.containerName ? all.find(({ name }) => name === selector.containerName) : own;
  if (!container) throw new Error(`container ${JSON.stringify(selector.containerName ?? "")} not found`);
  const [kind, resource] = selector.resource.split(/\.(.*)/) as ["limits" | "requests", string];
  if ((kind !== "limits" && kind !== "requests") || !resource) {
    throw new Error(`unsupported container resource : ${selector.resource}`);
  }
  const { limits, requests } = container.resources ?? {};
  const fallbacks = resource.startsWith("hugepages-") ? [] : [spec.resources?.limits, input.allocatable];
  const sources = kind === "limits" ? [limits, ...fallbacks] : [{ ...limits, ...requests }];
  const value = sources.map((each) => parseQuantity(each?.[resource] ?? "0").nanos).find((nanos) => nanos > 0n) ?? 0n;
  const divisor = parseQuantity(selector.divisor && selector.divisor !== "0" ? selector.divisor : "1").nanos;
  const quotient = (value + divisor - 1n) / divisor;
  return quotient.toString();
}
