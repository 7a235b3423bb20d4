/** CRDs in the Kubernetes project's groups (`*.k8s.io`, `*.kubernetes.io`) require an API approval annotation. */
const annotation = "api-approved.kubernetes.io";
const policy = "see https://github.com/kubernetes/enhancements/pull/1111";

export type ApprovalState = "approved" | "bypassed" | "invalid" | "missing";

export interface ApiApproval {
  readonly state: ApprovalState;
  readonly reason: string;
  readonly text: string;
}

export const apiApprovalFieldPath = `metadata.annotations[${annotation}]`;

/** Returns undefined for groups that need no approval. */
export function apiApprovalOf(
  group: string,
  annotations: Readonly<Record<string, string>> | undefined,
): ApiApproval | undefined {
  if (!/(^|\.)(k8s|kubernetes)\.io$/.test(group)) return undefined;
  const text = annotations?.[annotation] ?? "";
  const must = `protected groups must have approval annotation ${JSON.stringify(annotation)}`;
  if (text === "") return { state: "missing", reason: `${must}, ${policy}`, text };
  if (text.startsWith("unapproved"))
    return { state: "bypassed", reason: `not approved: ${JSON.stringify(text)}`, text };
  if (/^[a-z][a-z0-9+.-]*:\/\/[^/\s]+/i.test(text)) return { state: "approved", reason: `approved in ${text}`, text };
  return {
    state: "invalid",
    reason: `${must} with either a URL or a reason starting with "unapproved", ${policy}`,
    text,
  };
}
