import { findCondition } from "#api/index.ts";
import { withDescribeCommand, type RuleContext } from "#api/problems/index.ts";
import type { AutoscalerFinding } from "./definitions.ts";
import type { AutoscalerState } from "./state.ts";

const poolConditions = [
  ["Halted", "NodePoolHalted"],
  ["DeletionBlocked", "MachineNotDeleted"],
] as const;

export function* nodePoolProblems(
  { nodePools = [] }: AutoscalerState,
  context: RuleContext,
): Iterable<AutoscalerFinding> {
  for (const { metadata, status } of nodePools) {
    for (const [type, code] of poolConditions) {
      const condition = findCondition(status?.conditions, type);
      const since = condition?.lastTransitionTime;
      if (condition?.status !== "True" || !context.isOverdue(since)) continue;
      yield {
        code,
        ...withDescribeCommand("NodePool", metadata, "kubun.dev"),
        since,
        detail: condition.message,
      };
    }
  }
}
