/**
 * The policy without `--audit-policy-file`: who changed what, who went into a container, who read a Secret. Never a
 * body. Refused requests are logged besides (`AuditLogOptions.logsRefusals`).
 */
import type { Policy } from "./policy.ts";

/** `parts` are the users of the cluster's own parts other than kubelets. */
export function defaultPolicy(parts: readonly string[]): Policy {
  const reads = ["get", "list", "watch"];
  return {
    omitStages: ["RequestReceived"],
    rules: [
      // Events tell about changes, and the events of the audit log tell who made them.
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
      // The rule covers questions that are sent as objects, and batches, whose items are logged one by one.
      {
        level: "None",
        resources: [
          { group: "authentication.k8s.io" },
          { group: "authorization.k8s.io" },
          { group: "kubun.dev", resources: ["batch"] },
        ],
      },
      // These requests are the daily work of the cluster's own parts. What they delete is logged, since people ask for
      // that.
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
