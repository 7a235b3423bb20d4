/**
 * - `critical`: something does not work at all, or data is at risk.
 * - `warning`: something is degraded, or will fail later.
 */
export type Severity = "critical" | "warning";

export interface ProblemText {
  /** What does not work, and its impact. */
  readonly what: string;
  readonly remedy: string;
}

/** @see https://github.com/tailscale/tailscale/blob/main/health/warnings.go for the model */
export interface ProblemDefinition extends ProblemText {
  /** Rules may override this when the impact depends on state, such as the number of ready replicas. */
  readonly severity: Severity;
  /**
   * Codes of the problems that can cause this one. If the same node has such a problem, this one is listed under it.
   */
  readonly dependsOn?: readonly string[];
  /** This problem names no cause, so it is listed under another problem of the same object, if there is one. */
  readonly isSymptom?: boolean;
}

/** Codes of the problems that prevent a node from running pods. */
export const nodeDownCodes = [
  "StoreFailed",
  "NodeNotReporting",
  "NodeOffline",
  "NodeShutDown",
  "NodeNotReady",
  "NodeNotReconnected",
  "NodeMustRejoin",
  "NodeInOldCluster",
] as const;
