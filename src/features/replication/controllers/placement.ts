/**
 * Decides which nodes may hold a copy of a volume. A standby sees all of the data, so it must be a node on which the
 * volume's pods may run, whether or not they fit there now. Pure.
 */
import * as v from "valibot";
import {
  hasUntoleratedTaint,
  isMountOnlyPod,
  localVolumeAnnotations,
  nodePredicateFromPod,
  usesVolume,
} from "#api/index.ts";
import type { Node, PersistentVolume, Pod, PodSpec } from "#api/types/core.v1.ts";
import { opaqueObject, tryDecodeJson } from "#lib/base/schema/index.ts";
import type { ReplicationGroup } from "../api/group.ts";

type Constraints = Pick<PodSpec, "nodeSelector" | "affinity" | "tolerations">;

/** A tenant chooses the size of an affinity, and the leader checks each one in each cycle. */
const volumeLengthMax = 16 * 1024;
const groupLengthMax = 8 * volumeLengthMax;

/** A cordon, or a condition such as disk pressure, says nothing about what a node may see. */
const isTemporary = ({ key }: { readonly key: string }): boolean => key.startsWith("node.kubernetes.io/");

/** Stands for any text that is too long, so that no such text stays in memory. */
const oversized = " ".repeat(volumeLengthMax + 1);
const constraintTexts = new WeakMap<PodSpec, string>();

function formatConstraints({ nodeSelector, affinity, tolerations }: PodSpec): string {
  const requiredDuringSchedulingIgnoredDuringExecution =
    affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution;
  const text = JSON.stringify({
    nodeSelector,
    affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution } },
    tolerations: tolerations?.filter(({ key = "" }) => !isTemporary({ key })),
  } satisfies Constraints);
  return text.length > volumeLengthMax ? oversized : text;
}

/**
 * Returns the annotation that keeps the distinct constraints of the volume's pods for when it has no pod: a JSON array.
 * Null if they are unknown or too large.
 */
export function constraintsAnnotationOf(volume: PersistentVolume, pods: readonly Pod[]): string | null {
  const users = pods.filter((pod) => usesVolume(pod, volume) && !isMountOnlyPod(pod));
  if (users.length === 0) return volume.metadata.annotations?.[localVolumeAnnotations.podConstraints] ?? null;
  const texts = new Set(users.map(({ spec }) => constraintTexts.getOrInsertComputed(spec, formatConstraints)));
  return lengthOf(texts) <= volumeLengthMax ? `[${[...texts].toSorted().join()}]` : null;
}

/** Returns a function that says why a node must not hold volumes of the group, by directory. */
export function standbyRestrictionsOf({ members, pods }: ReplicationGroup): (node: Node) => Map<string, string> {
  const texts = new Set<string>();
  const rules = new Map<string, readonly ((node: Node) => boolean)[]>();
  const parse = (text: string) =>
    (tryDecodeJson(v.array(opaqueObject<Constraints>()), text) ?? []).map((each) => predicateOf(each as Constraints));
  const checks = members.map(({ volume, directory }) => {
    const known = constraintsAnnotationOf(volume, pods);
    const text = known ?? "[]";
    const isTooLarge =
      (known === null && pods.some((pod) => usesVolume(pod, volume) && !isMountOnlyPod(pod))) ||
      lengthOf(new Set([...texts, text])) > groupLengthMax;
    if (!isTooLarge) texts.add(text);
    const predicates = isTooLarge ? undefined : rules.getOrInsertComputed(text, parse);
    return { directory, claim: volume.spec.claimRef!.name!, predicates };
  });
  return ({ metadata, spec }) => {
    // A node may remove its host name label, which would satisfy `NotIn`.
    const labels = { "kubernetes.io/hostname": metadata.name, ...metadata.labels };
    const taints = spec?.taints?.filter((taint) => !isTemporary(taint));
    const node = { metadata: { ...metadata, labels }, spec: { taints } };
    const allowed = new Set(rules.values().filter((predicates) => predicates.every((allows) => allows(node))));
    const reasonOf = ({ claim, predicates }: (typeof checks)[number]): string | undefined => {
      if (predicates === undefined)
        return `the node affinities and tolerations of the pods of ${claim} are too large to check`;
      if (predicates.length === 0) return `no pod uses ${claim}, so the nodes that may hold it are unknown`;
      return allowed.has(predicates) ? undefined : `a pod of ${claim} may not run on ${metadata.name}`;
    };
    const reasons = new Map<string, string>();
    for (const check of checks) {
      const reason = reasonOf(check);
      if (reason !== undefined) reasons.set(check.directory, reason);
    }
    return reasons;
  };
}

function predicateOf(constraints: Constraints): (node: Node) => boolean {
  const matches = nodePredicateFromPod({ metadata: {}, spec: { ...constraints, containers: [] } });
  return (node) => (matches?.(node) ?? true) && !hasUntoleratedTaint(node, constraints.tolerations ?? []);
}

const lengthOf = (texts: Iterable<string>): number => [...texts].reduce((sum, { length }) => sum + length, 0);
