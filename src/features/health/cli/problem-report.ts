/** The part of `agent status` that needs only an API client. The playground runs it in a browser. */
import type { Client } from "#api/client/index.ts";
import { isReason } from "#api/index.ts";
import type { ProblemCatalog, ProblemScanOptions } from "#api/problems/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import { type ClusterStateRequest, readClusterState } from "./cluster-state.ts";
import { formatProblem } from "./format-problem.ts";

/** The reporter returns one text per root cause, and rejects if it cannot list the pods. */
export function problemReporter(catalog: ProblemCatalog) {
  return async (
    client: Client,
    request: ClusterStateRequest,
    observation: ProblemScanOptions,
  ): Promise<readonly string[]> => {
    const { state, errors } = await readClusterState(client, catalog, request);
    if (errors.has("pods")) throw errors.get("pods");

    const unread = [...errors]
      .filter(([, error]) => !isReason(error, "NotFound"))
      .map(([source, error]) => ({ source, cause: errorMessage(error) }));
    const problems = catalog.find({ ...state, unread }, { ...observation, namespace: request.namespace });
    return catalog.groupByCause(problems).map((problem) => formatProblem(catalog, problem, observation.nowMs));
  };
}
