/** Responds when the leader asks whether this server can reach an unresponsive node. */
import { ProbeResponder } from "#store/cluster/index.ts";
import { nodeConnections } from "../../common/node-connections.host.ts";
import { defineComponent, startedWithCleanup } from "../../components/component.ts";
import { store } from "../store/store.ts";

export const probeResponder = defineComponent({
  name: "node-probe-responder",
  runsIn: "agent",
  needs: { store, nodes: nodeConnections },
  start({ world, config, store: { storage }, nodes }) {
    const responder = new ProbeResponder({ world, storage, name: config.nodeName, connect: nodes.probe });
    responder.start();
    return startedWithCleanup(() => responder.stop());
  },
});
