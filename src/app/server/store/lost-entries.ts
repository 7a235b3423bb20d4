/** Records an Event when this server's disk has lost Raft log entries. */
import { reportLostEntries } from "#cluster/membership/index.ts";
import { nodeClient } from "../../common/node.ts";
import { defineComponent, startedWithCleanup } from "../../components/component.ts";
import { store } from "./store.ts";

export const lostEntries = defineComponent({
  name: "lost-log-entries",
  runsIn: "agent",
  isEnabled: ({ datastore }) => datastore === undefined,
  needs: { store, client: nodeClient },
  start: ({ world, config, store, client }) =>
    startedWithCleanup(reportLostEntries({ world, client, nodeName: config.nodeName, member: store.member! })),
});
