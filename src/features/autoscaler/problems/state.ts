/** The objects that the NodePool problem rules read, and their API paths. */
import { type CoreState, listSource, type SourcesOf } from "#api/problems/index.ts";
import type { NodePool } from "../api/index.ts";

export interface AutoscalerState extends CoreState {
  readonly nodePools?: readonly NodePool[];
}

export const autoscalerSources: SourcesOf<AutoscalerState> = {
  nodePools: listSource("/apis/kubun.dev/v1alpha1/nodepools"),
};
