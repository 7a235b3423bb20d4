import { coordinateUpgrades } from "#cluster/upgrade/index.ts";
import { defineComponent, startedWithCleanup } from "../components/component.ts";
import { apiServer } from "../server/api/api-server.ts";
import { controllerManagerUser } from "../server/api/identities.ts";
import { store } from "../server/store/store.ts";
import { leaderKey } from "./term.ts";

export const upgradeRollout = defineComponent({
  name: "upgrade-rollout",
  runsIn: "leader",
  needs: { store, apiServer, leaderKey },
  onError: "restart",
  start({ world, store: { storage, member }, apiServer, leaderKey }) {
    const client = apiServer.clientFor({ user: controllerManagerUser, userAgent: "agent" });
    return startedWithCleanup(coordinateUpgrades({ world, storage, member, client, leaderKey }));
  },
});
