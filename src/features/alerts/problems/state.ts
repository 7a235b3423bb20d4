/** The objects that alert receiver problems are derived from, and their API paths. */
import { type CoreState, listSource, type SourcesOf } from "#api/problems/index.ts";
import type { AlertReceiver } from "../api/index.ts";

export interface AlertState extends CoreState {
  readonly alertReceivers?: readonly AlertReceiver[];
}

export const alertSources: SourcesOf<AlertState> = {
  alertReceivers: listSource("/apis/kubun.dev/v1alpha1/alertreceivers"),
};
