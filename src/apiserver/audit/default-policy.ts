/**
 * The audit policy used without `--audit-policy-file`. It records who changed what, who accessed a container and who
 * read a Secret, but never request bodies. Rejected requests are also logged; see `AuditLogOptions.logsRefusals`.
 */
import type { AuditPolicy } from "./policy.ts";

/** `parts` lists the usernames of cluster components other than kubelets. */
export function defaultAuditPolicy(parts: readonly string[]): AuditPolicy {
  const reads = ["get", "list", "watch"];
  return {
    omitStages: ["RequestReceived"],
    rules: [
      // Skip Event objects. They only describe changes, and the audit log already records who made the changes
      // themselves.
      {
        level: "None",
        resources: [
          { group: "", resources: ["events"] },
          { group: "events.k8s.io", resources: ["events"] },
        ],
      },
      // Leases are renewed every few seconds.
      {
        level: "None",
        verbs: [...reads, "update", "patch"],
        resources: [{ group: "coordination.k8s.io", resources: ["leases"] }],
      },
      // Skip reviews, which are queries rather than changes, and batches, whose items are logged individually.
      {
        level: "None",
        resources: [
          { group: "authentication.k8s.io" },
          { group: "authorization.k8s.io" },
          { group: "kubun.dev", resources: ["batch"] },
        ],
      },
      // Skip the routine work of cluster components. Their deletions are logged, because people want to know who
      // deleted an object.
      ...(parts.length > 0
        ? [{ level: "None", users: parts, verbs: [...reads, "create", "update", "patch"] } as const]
        : []),
      { level: "None", userGroups: ["system:nodes"], verbs: [...reads, "update", "patch"] },
      // Each node sends a heartbeat every second, and during an upgrade several reports.
      {
        level: "None",
        userGroups: ["system:nodes"],
        nonResourceURLs: ["/kubun/v1/heartbeat", "/kubun/v1/upgrade/reports"],
      },
      {
        level: "Metadata",
        resources: [
          { group: "", resources: ["secrets", "*/exec", "*/attach", "*/portforward", "*/proxy"] },
          { group: "", resources: ["serviceaccounts/token"] },
        ],
      },
      { level: "None", verbs: reads },
      { level: "Metadata" },
    ],
  };
}
