import { defineComponent, startedWithCleanup } from "../components/component.ts";
import { apiServer } from "../server/api/api-server.ts";
import { leaderKey } from "./term.ts";

export const apiServiceAvailability = defineComponent({
  name: "apiservice-availability",
  runsIn: "leader",
  needs: { apiServer, leaderKey },
  onError: "restart",
  start: ({ apiServer, leaderKey }) => startedWithCleanup(apiServer.keepApiServices(leaderKey)),
});
