/**
 * Rules for failures that prevent the client from observing the cluster. An unknown state does not count as healthy.
 */
import type { LocalNodeState } from "#api/problems/index.ts";
import type { HealthFinding } from "../definitions.ts";

export function* localAgentProblems({ localNode, apiFailure, unread = [] }: LocalNodeState): Iterable<HealthFinding> {
  if (localNode?.agentFailure)
    yield { code: "AgentDown", object: { kind: "Node", name: localNode.name }, ...localNode.agentFailure };
  const common = { object: { kind: "Cluster", name: "API" }, node: localNode?.name };
  if (apiFailure !== undefined) yield { code: "ApiUnavailable", ...common, detail: apiFailure };
  if (unread.length === 0) return;
  const sources = unread.map(({ source }) => source).join(", ");
  yield { code: "CheckIncomplete", ...common, parameters: { sources }, detail: unread[0]!.cause };
}
