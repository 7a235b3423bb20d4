/**
 * Checks ephemeral storage limits. The file system does not enforce them, so a pod that exceeds one is evicted.
 *
 * @see k8s.io/kubernetes/pkg/kubelet/eviction
 */
import { canonicalQuantity, formatQuantity, isEmptyDirOnDisk, quantityFromValue } from "#api/index.ts";
import { podResourceAmounts } from "#api/quota/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { specOf, parseQuantityValue } from "../pod/pod-spec.ts";
import { type ContainerEvictionStats, type PodUsage, podUsageForSignal } from "./usage.ts";

const resource = "ephemeral-storage";

/** Ignores memory-backed emptyDirs, whose limit is enforced as the size of their file system. */
export function hasStorageLimit(pod: Pod): boolean {
  const { containers, initContainers = [], volumes = [] } = specOf(pod);
  return (
    [...containers, ...initContainers].some(({ resources }) => parseQuantityValue(resources?.limits?.[resource]) > 0) ||
    volumes.some(({ emptyDir }) => isEmptyDirOnDisk(emptyDir) && parseQuantityValue(emptyDir?.sizeLimit) > 0)
  );
}

const allBytesOf = ({ layer, logs }: ContainerEvictionStats): number => layer.bytes + logs.bytes;
const limitedBytesOf = (use: ContainerEvictionStats): number => use.largestInstanceBytes ?? allBytesOf(use);

/** Returns upstream's message for the first limit that the pod exceeds, if any. */
export function exceededStorageLimit(pod: Pod, usage: PodUsage): string | undefined {
  const { containers, initContainers = [], volumes = [] } = specOf(pod);
  for (const { name = "", emptyDir } of volumes) {
    const limit = isEmptyDirOnDisk(emptyDir) ? parseQuantityValue(emptyDir?.sizeLimit) : 0;
    if (limit > 0 && (usage.volumes.get(name)?.bytes ?? 0) > limit) {
      return `Usage of EmptyDir volume "${name}" exceeds the limit "${canonicalQuantity(emptyDir!.sizeLimit!)}". `;
    }
  }
  const limits = [...containers, ...initContainers].map(({ name, resources }) => ({
    name,
    text: resources?.limits?.[resource],
  }));
  const total = podResourceAmounts(pod, "limits").get(resource);
  const totalBytes = parseQuantityValue(total && formatQuantity(total));
  const exempt = usage.containers.reduce((sum, each) => sum + allBytesOf(each) - limitedBytesOf(each), 0);
  const used = podUsageForSignal(usage, { signal: "nodefs.available", hasDedicatedImageFs: false }) - exempt;
  if (totalBytes > 0 && used > totalBytes) {
    const text = formatQuantity(quantityFromValue(totalBytes, "BinarySI"));
    return `Pod ephemeral local storage usage exceeds the total limit of containers ${text}. `;
  }
  for (const { name, text } of limits) {
    const container = usage.containers.find((each) => each.name === name);
    if (!container || parseQuantityValue(text) === 0 || limitedBytesOf(container) <= parseQuantityValue(text)) continue;
    return `Container ${name} exceeded its local ephemeral storage limit "${canonicalQuantity(text!)}". `;
  }
  return undefined;
}
