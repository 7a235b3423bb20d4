/** Completes `agent backup restore` on the first leader of the restored cluster. */
import { existsSync } from "node:fs";
import { defineHostComponent, type ComponentHealthResult, startedComponent } from "#app/components/index.ts";
import { leaderKey } from "#app/leader/index.ts";
import { systemAdminUser, apiServer } from "#app/server/index.ts";
import { errorMessage, repeat } from "#lib/base/index.ts";
import { removeDurablySync } from "#lib/base/io.ts";
import { adoptRestoredBackup } from "./adopt-restored-backup.ts";
import { readPendingRestore } from "./pending-restore.ts";

const retryMs = 1_000;

/**
 * Other components do not wait for this component, because its writes may be blocked by an admission webhook whose pod
 * is not running yet.
 */
export const restoredBackup = defineHostComponent({
  name: "backup-restore",
  runsIn: "leader",
  needs: { apiServer, leaderKey },
  onError: "restart",
  start({ world, config, paths, apiServer, leaderKey }) {
    const last: { problem: ComponentHealthResult } = { problem: undefined };
    if (!existsSync(paths.pendingRestore)) return startedComponent(last);
    const client = apiServer.clientFor({ user: systemAdminUser, userAgent: "agent", leaderKey });
    const cancel = repeat(world.clock, retryMs, async () => {
      try {
        await adoptRestoredBackup(client, readPendingRestore(paths.pendingRestore), config.nodeName);
        removeDurablySync(paths.pendingRestore);
        last.problem = undefined;
        cancel();
      } catch (error) {
        last.problem = {
          code: "RestoreIncomplete",
          detail: `volumes and images are not restored yet: ${errorMessage(error)}`,
        };
      }
    });
    return startedComponent(last, cancel);
  },
  health: ({ problem }) => problem,
});
