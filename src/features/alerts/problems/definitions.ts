/** Declares the problems of alert receivers. `src/api/problems/README.md` explains how to add a problem. */
import type { ProblemDefinition, ProblemReport } from "#api/problems/index.ts";

export type AlertFinding = ProblemReport<keyof typeof alertProblemDefinitions>;

export const alertProblemDefinitions = {
  AlertReceiverFailing: {
    severity: "warning",
    what: "Alerts cannot be delivered to the receiver {name}.",
    remedy: 'Fix the receiver or the network path to it, or set the correct URL with "agent alert add {name} URL".',
  },
} satisfies Record<string, ProblemDefinition>;
