/** One server makes the scheduled backups for all. */
import { defineComponent, stoppedBy } from "../components/component.ts";
import { Backups } from "../server/backups.ts";
import { store } from "../server/store.ts";

export const scheduledBackups = defineComponent({
  name: "scheduled backups",
  runsIn: "leader",
  isEnabled: ({ backupSchedule }) => backupSchedule !== undefined,
  needs: { store },
  onError: "restart",
  start({ world, config, paths, store }) {
    const schedule = new Backups({ world, config, paths, store }).schedule();
    return stoppedBy(() => schedule?.stop());
  },
});
