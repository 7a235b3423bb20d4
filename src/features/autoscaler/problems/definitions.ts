/** Defines the NodePool problems. `src/api/problems/README.md` explains how to add a problem. */
import type { ProblemDefinition, ProblemReport } from "#api/problems/index.ts";

export type AutoscalerFinding = ProblemReport<keyof typeof autoscalerProblemDefinitions>;

export const autoscalerProblemDefinitions = {
  NodePoolHalted: {
    severity: "warning",
    what: "The pool {name} has stopped removing and replacing nodes, because too many nodes are not ready.",
    remedy:
      'Repair the network or the machines. If a machine is permanently lost, run "kubectl delete node NODE" so that the pool deletes it.',
  },
  MachineNotDeleted: {
    severity: "warning",
    what: "The pool {name} cannot delete a machine that is broken or no longer needed.",
    remedy:
      "Move or delete the data or pod named in the message, or remove the annotation. If the pool has no capacity for a replacement, raise maxNodes or delete the Node. If the provider is failing, fix it.",
  },
} satisfies Record<string, ProblemDefinition>;
