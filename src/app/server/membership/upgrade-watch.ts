/** Starts the upgrade agent when this server's replica shows an upgrade in progress. */
import { watchUpgrade } from "#cluster/upgrade/index.ts";
import { upgradeAgent } from "../../common/upgrade-agent.host.ts";
import { defineComponent, startedWithCleanup, whileRunning } from "../../components/component.ts";
import { store } from "../store/store.ts";

export const upgradeWatch = defineComponent({
  name: "upgrade-watch",
  runsIn: "agent",
  isEnabled: ({ disabled }) => !disabled.has("upgrade"),
  needs: { store, upgrades: whileRunning(upgradeAgent) },
  start: ({ world, store, upgrades }) =>
    startedWithCleanup(watchUpgrade(world, store.storage, () => upgrades.current()?.start())),
});
