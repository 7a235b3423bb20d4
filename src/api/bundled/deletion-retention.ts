/** How long a deleted claim or namespace can be brought back (docs/internals/undelete.md). */
import { durationUnits, parseDuration } from "#lib/base/index.ts";
import type { KubeObject } from "../meta/object.ts";

/** Has the cluster's setting as an annotation, and the Secrets with the objects of deleted namespaces. */
export const retentionNamespace = "kube-system";

/** A duration such as `7d` or `12h`, or `off`. It applies to later deletions. */
export const deletionRetentionAnnotation = "kubun.dev/deletion-retention";

const dayMs = 24 * 3_600_000;
export const deletionRetentionMsDefault = 7 * dayMs;
const retentionMsMax = 365 * dayMs;

/** Returns milliseconds, or undefined if the text is invalid. */
export function parseDeletionRetention(text: string): number | undefined {
  const ms = text === "off" ? 0 : parseDuration(text, { ...durationUnits, d: dayMs * 1e6 });
  return ms !== undefined && ms >= 0 && ms <= retentionMsMax ? ms : undefined;
}

/** Takes the `retentionNamespace`. An invalid setting counts as the default, so that a typo erases nothing. */
export const deletionRetentionMsOf = (namespace: KubeObject | undefined): number =>
  parseDeletionRetention(namespace?.metadata.annotations?.[deletionRetentionAnnotation] ?? "") ??
  deletionRetentionMsDefault;

/** Returns when a marked directory expires that no DeletedClaim lists, as after a restore of the cluster. */
export const unlistedExpiryMsOf = (deletedAt: string, namespace: KubeObject | undefined): number =>
  Date.parse(deletedAt) + Math.max(deletionRetentionMsDefault, deletionRetentionMsOf(namespace));
