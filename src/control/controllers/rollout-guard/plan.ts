/** Decides whether a revision under canary analysis advances, waits or is rolled back. Pure. */
import { findCondition, type TrafficCounts } from "#api/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import { isCanaryAvailable, type CanaryAnalysis } from "../deployment/canary-analysis.ts";
import { isDeploymentComplete } from "../deployment/status.ts";

export interface CanaryAnalysisInput {
  readonly deployment: Deployment;
  readonly analysis: CanaryAnalysis;
  /** Response counts for the Deployment's Services since this step began. `recent` covers the last several minutes. */
  readonly inStep: TrafficCounts;
  readonly recent: TrafficCounts;
  /** How long all of this step's pods have been available. Undefined while any is unavailable. */
  readonly availableForMs: number | undefined;
}

export type AnalysisDecision =
  | { readonly type: "wait"; readonly ms?: number }
  | { readonly type: "advance"; readonly step: number; readonly message: string }
  | { readonly type: "pass" }
  | { readonly type: "roll back"; readonly why: string };

/** Minimum responses needed for a meaningful error rate. */
const responsesMin = 20;

export function isCanaryStepAvailable(deployment: Deployment, analysis: CanaryAnalysis): boolean {
  if (deployment.spec?.paused) return false;
  if (analysis.percent !== undefined) return isCanaryAvailable(deployment, analysis);
  return isDeploymentComplete(deployment, deployment.status ?? {});
}

export function decideCanaryStep(input: CanaryAnalysisInput): AnalysisDecision {
  const { deployment, analysis, availableForMs } = input;
  // Leave a paused Deployment under its user's control.
  if (deployment.spec?.paused) return { type: "wait" };
  if (analysis.step === "failed") return { type: "roll back", why: "it has failed" };
  const why = missedDeadline(deployment) ?? excessErrors(input);
  if (why !== undefined) return { type: "roll back", why };
  if (availableForMs === undefined) return { type: "wait" };
  if (availableForMs < analysis.guard.observeMs) return { type: "wait", ms: analysis.guard.observeMs - availableForMs };
  if (analysis.percent === undefined) return { type: "pass" };
  const next = analysis.guard.canaryPercents[analysis.step + 1];
  const message = next === undefined ? "replaces all pods" : `gets ${next}% of the requests`;
  return { type: "advance", step: analysis.step + 1, message };
}

function missedDeadline({ metadata, spec, status }: Deployment): string | undefined {
  // A stale status may describe the previous revision.
  if (status?.observedGeneration !== metadata.generation) return undefined;
  const isMissed = findCondition(status?.conditions, "Progressing")?.reason === "ProgressDeadlineExceeded";
  return isMissed ? `it has made no progress for ${spec?.progressDeadlineSeconds} seconds` : undefined;
}

/**
 * Compares the error rate with the old revision's, so that a shared failure such as a database outage does not cause a
 * rollback.
 */
function excessErrors({ analysis, inStep, recent }: CanaryAnalysisInput): string | undefined {
  if (inStep.canaryResponses < responsesMin) return undefined;
  const percent = (100 * inStep.canaryErrors) / inStep.canaryResponses;
  const usual = oldErrorPercent(inStep) ?? oldErrorPercent(recent) ?? 0;
  if (percent - usual <= analysis.guard.errorPercentMax) return undefined;
  const failed = `${inStep.canaryErrors} of ${inStep.canaryResponses} requests`;
  return `it has failed ${failed} (${percent.toFixed(0)}%; the version before: ${usual.toFixed(0)}%)`;
}

function oldErrorPercent({ responses, errors, canaryResponses, canaryErrors }: TrafficCounts): number | undefined {
  const count = responses - canaryResponses;
  return count < responsesMin ? undefined : (100 * (errors - canaryErrors)) / count;
}
