/** Declares the problems that are derived from metrics. `src/api/problems/README.md` explains how to add a problem. */
import type { ProblemDefinition } from "#api/problems/index.ts";

export const monitoringProblemDefinitions = {
  RouteErrorRateHigh: {
    severity: "critical",
    what: "{site} answers {percent}% of its requests with a server error (5xx).",
    remedy:
      'Find the error in the logs, or with "agent compose logs --failed-requests". If it began with a release ("agent status --history"), roll that release back. This problem clears within three minutes once requests succeed.',
  },
} satisfies Record<string, ProblemDefinition>;
