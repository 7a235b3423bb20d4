import { kubeletPathOf, nodeProxyPath } from "#api/kubelet/index.ts";
import { StatusBadge } from "#dashboard/browser/components/index.ts";
import { isViewingHistory, requestJson, t, useAsyncResult } from "#dashboard/browser/state/index.ts";
import { standbyRoutes, volumeCopyOf } from "#features/replication/api/kubelet-routes.ts";
import { validate } from "#lib/base/schema/index.ts";
import type { VolumeListRow } from "../problems/overview.ts";

const refreshMs = 5_000;

/** The lag changes in every cycle, so it is not in the API, and the standby is asked. */
export function Standby({ replication, directory }: VolumeListRow) {
  const { name = "", standby, phase = "Seeding", message } = replication ?? {};
  const route = standbyRoutes.state;
  const path = standby && !isViewingHistory.value ? nodeProxyPath(standby, kubeletPathOf(route, { name })) : undefined;
  const read = async (signal: AbortSignal) =>
    validate(route.output, await requestJson(path!, { signal }), "the standby");
  const ageMs = volumeCopyOf(useAsyncResult(path, read, refreshMs).value?.copy, directory)?.ageMs;
  if (replication === undefined) return null;

  const lag = ageMs !== undefined && phase !== "Seeding" && t.standbyLag(Math.round(ageMs / 1000));
  const parts = [standby, phase !== "Current" && t.replicationPhases[phase], lag];
  return (
    <StatusBadge tone={phase === "Current" && message === undefined ? "good" : "busy"}>
      <span title={message}>{parts.filter(Boolean).join(", ")}</span>
    </StatusBadge>
  );
}
