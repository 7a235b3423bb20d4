/** Keeps the certificates of a running server valid. */
import { nodeIdentity, podNetwork } from "../../common/node.ts";
import { defineHostComponent, startedComponent } from "../../components/component.ts";
import { store } from "../store/store.ts";
import { certificates, createServerRenewalContext } from "./certificates.host.ts";

/** Provides the argument for `renewCertificates`. `nodeRecords` decides when to call it. */
export const certificateRenewal = defineHostComponent({
  name: "certificate-renewal",
  runsIn: "agent",
  needs: { identity: nodeIdentity, certificates, store, network: podNetwork },
  start({ world, config, identity, certificates, store, network }) {
    const { addresses } = network;
    return startedComponent(
      createServerRenewalContext(store.storage, certificates, { world, config, identity, addresses }),
    );
  },
});
