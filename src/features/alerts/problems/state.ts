/** The objects that alert receiver problems are derived from, and their API paths. */
import { type CoreClusterState, problemListSource, type ProblemSourcesOf } from "#api/problems/index.ts";
import type { AlertReceiver } from "../api/index.ts";

export interface AlertState extends CoreClusterState {
  readonly alertReceivers?: readonly AlertReceiver[];
}

export const alertProblemSources: ProblemSourcesOf<AlertState> = {
  alertReceivers: problemListSource("/apis/kubun.dev/v1alpha1/alertreceivers"),
};
