/** The leader records Events when scheduled snapshots fail or are late. */
import { createEventRecorder } from "#api/client/index.ts";
import { repeat } from "#lib/base/index.ts";
import { defineComponent, startedComponent } from "../components/component.ts";
import { apiServer } from "../server/api/api-server.ts";
import { controllerManagerUser } from "../server/api/identities.ts";
import { snapshotWatch } from "../server/snapshots/snapshot-watch.host.ts";
import { leaderKey } from "./term.ts";

const warningPeriodMs = 5 * 60_000;

/**
 * Runs even if the leader has no snapshot schedule itself. Only the leader takes scheduled snapshots, so the snapshots
 * that other servers are configured for then become overdue, and that must be reported.
 */
export const snapshotWarnings = defineComponent({
  name: "snapshot-warnings",
  runsIn: "leader",
  needs: { snapshots: snapshotWatch, apiServer, leaderKey },
  onError: "restart",
  start({ world, snapshots, apiServer, leaderKey }) {
    const client = apiServer.clientFor({ user: controllerManagerUser, userAgent: "agent", leaderKey });
    const recorder = createEventRecorder({ world, client, component: "snapshots" });
    const report = async (): Promise<void> => {
      try {
        for (const { node: name, reason, message } of (await snapshots.status()).warnings) {
          recorder.event({ apiVersion: "v1", kind: "Node", name, uid: name }, { type: "Warning", reason, message });
        }
      } catch (error) {
        world.log.warn("failed to check scheduled snapshots", { error });
      }
    };
    const cancel = repeat(world.clock, warningPeriodMs, report);
    return startedComponent({ report }, () => {
      cancel();
      recorder.stop();
    });
  },
});
