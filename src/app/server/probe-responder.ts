/** The leader asks the other servers whether they reach a node that is silent. This component answers. */
import { ProbeResponder } from "#store/cluster/index.ts";
import { tryConnect } from "../checks/try-connect.ts";
import { defineComponent, stoppedBy } from "../components/component.ts";
import { store } from "./store.ts";

export const probeResponder = defineComponent({
  name: "probes of silent nodes",
  runsIn: "agent",
  needs: { store },
  start({ world, config, store: { storage } }) {
    const responder = new ProbeResponder({ world, storage, name: config.nodeName, connect: tryConnect });
    responder.start();
    return stoppedBy(() => responder.stop());
  },
});
