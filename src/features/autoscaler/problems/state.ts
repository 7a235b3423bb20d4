/** The objects that the NodePool problem rules read, and their API paths. */
import { type CoreClusterState, problemListSource, type ProblemSourcesOf } from "#api/problems/index.ts";
import type { NodePool } from "../api/index.ts";

export interface AutoscalerState extends CoreClusterState {
  readonly nodePools?: readonly NodePool[];
}

export const autoscalerProblemSources: ProblemSourcesOf<AutoscalerState> = {
  nodePools: problemListSource("/apis/kubun.dev/v1alpha1/nodepools"),
};
