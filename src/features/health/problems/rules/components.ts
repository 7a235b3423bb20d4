/** Problems that nodes report about their own components. */
import { findCondition, isNodeSilent } from "#api/index.ts";
import { componentConditionOf, componentConditionPrefix, parseDiagnoses } from "#api/kubun/index.ts";
import {
  type ComponentProblem,
  componentProblemDefinitions,
  type CoreClusterState,
  type LocalNodeState,
  type RuleContext,
} from "#api/problems/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import type { HealthFinding } from "../definitions.ts";
import { plannedDowntimeCheck } from "./planned-downtime.ts";

export function* componentProblems(
  state: CoreClusterState & LocalNodeState,
  context: RuleContext,
): Iterable<HealthFinding> {
  const isDowntimePlanned = plannedDowntimeCheck(state.members, context);
  for (const finding of reportedProblems(state)) {
    if (finding.code !== "ComponentStarting" || !isDowntimePlanned(finding.object.name, finding.since)) yield finding;
  }
}

function* reportedProblems({ nodes = [], localNode }: CoreClusterState & LocalNodeState): Iterable<HealthFinding> {
  const localName = localNode?.components.length ? localNode.name : undefined;
  for (const node of nodes) {
    // Skip an unreachable node, whose conditions are outdated, and the local node, whose agent has just sent newer
    // data.
    const isSilent = isNodeSilent(node);
    if (!isSilent && node.metadata.name !== localName) yield* publishedProblems(node);
  }
  if (localNode === undefined) return;
  const { name, components, disconnection } = localNode;
  if (disconnection !== undefined)
    yield { code: "ServersUnreachable", object: { kind: "Node", name }, detail: disconnection };
  const conditions = nodes.find(({ metadata }) => metadata.name === name)?.status?.conditions;
  for (const { name: component, problems = [] } of components) {
    const published = findCondition(conditions, componentConditionOf(component));
    const since = published?.status === "False" ? published.lastTransitionTime : undefined;
    yield* findingsOf(problems, { node: name, component, since });
  }
}

function* publishedProblems({ metadata, status }: Node): Iterable<HealthFinding> {
  for (const { type, status: value, message = "", lastTransitionTime: since } of status?.conditions ?? []) {
    if (!type.startsWith(componentConditionPrefix) || value !== "False") continue;
    const component = type.slice(componentConditionPrefix.length);
    // A node can be newer than this client, or compromised.
    const diagnoses = parseDiagnoses(message).map(({ code, ...texts }): ComponentProblem => ({
      code: isComponentProblemCode(code) ? code : "ComponentUnhealthy",
      ...texts,
    }));
    yield* findingsOf(diagnoses, { node: metadata.name, component, since });
  }
}

const isComponentProblemCode = (code: string): code is ComponentProblem["code"] =>
  Object.hasOwn(componentProblemDefinitions, code);

function findingsOf(
  diagnoses: readonly ComponentProblem[],
  { node, component, since }: { readonly node: string; readonly component: string; readonly since: string | undefined },
): readonly HealthFinding[] {
  const name = componentConditionOf(component).slice(componentConditionPrefix.length);
  return [...Map.groupBy(diagnoses, ({ code }) => code).values()].flatMap((alike) =>
    alike.map((diagnosis, index) => ({
      ...diagnosis,
      object: { kind: "Node", name: node },
      part: index === 0 ? name : `${name}/${index + 1}`,
      parameters: { component },
      since,
    })),
  );
}
