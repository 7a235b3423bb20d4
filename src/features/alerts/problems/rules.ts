/** Rules for alert receiver problems. */
import { findCondition } from "#api/index.ts";
import { problemObjectOf } from "#api/problems/index.ts";
import type { AlertFinding } from "./definitions.ts";
import type { AlertState } from "./state.ts";

export function* alertReceiverProblems({ alertReceivers = [] }: AlertState): Iterable<AlertFinding> {
  for (const { metadata, status } of alertReceivers) {
    const ready = findCondition(status?.conditions, "Ready");
    if (ready?.status !== "False") continue;
    yield {
      code: "AlertReceiverFailing",
      object: problemObjectOf("AlertReceiver", metadata),
      since: ready.lastTransitionTime,
      detail: ready.message,
      command: `agent alert test ${metadata.name}`,
    };
  }
}
