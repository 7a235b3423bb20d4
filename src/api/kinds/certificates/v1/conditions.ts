import type { Draft } from "#api/meta/object.ts";
import { formatTime } from "#api/meta/time.ts";
import type { CertificateSigningRequest, CertificateSigningRequestCondition } from "#api/types/certificates.v1.ts";

export function isApprovedOrDeniedCondition({ type }: CertificateSigningRequestCondition): boolean {
  return type === "Approved" || type === "Denied";
}

/**
 * Keeps conditions of `old` for which `keeps` is true. A client that writes other conditions may have read the object
 * before these existed.
 */
export function preserveCsrConditions(
  next: Draft<CertificateSigningRequest>,
  old: Draft<CertificateSigningRequest>,
  keeps: (condition: CertificateSigningRequestCondition) => boolean,
): void {
  const kept = (old.status?.conditions ?? []).filter(keeps);
  const others = (next.status?.conditions ?? []).filter((each) => !keeps(each));
  const added = (next.status?.conditions ?? []).filter(
    (each) => keeps(each) && !kept.some(({ type }) => type === each.type),
  );
  if (kept.length + others.length + added.length === 0) return;
  next.status = { ...next.status, conditions: [...kept, ...added, ...others] };
}

/** Sets missing times. A condition whose status did not change keeps its lastTransitionTime. */
export function setConditionTimes(
  next: Draft<CertificateSigningRequest>,
  old: Draft<CertificateSigningRequest>,
  nowMs: number,
): void {
  const now = formatTime(nowMs);
  for (const condition of next.status?.conditions ?? []) {
    condition.lastUpdateTime ||= now;
    condition.lastTransitionTime ||=
      old.status?.conditions?.find(({ type, status }) => type === condition.type && status === condition.status)
        ?.lastTransitionTime ?? now;
  }
}
