/** Writes this server's node record. */
import { isLoopbackIp, joinHostPort } from "#lib/base/index.ts";
import { ownNodeFormats, registerServer } from "#store/cluster/index.ts";
import { nodeIdentity, podNetwork } from "../../common/node.ts";
import { defineComponent, completedOneShot } from "../../components/component.ts";
import { servesEtcd } from "../../preflight/preflight.ts";
import { isOnProbation } from "../../probation/probation-protocol.ts";
import { apiListeners } from "../api/api-listeners.host.ts";
import { certificates } from "../certificates/certificates.host.ts";
import { store } from "../store/store.ts";
import { publicNodeKey } from "./node-records.host.ts";

/** Registers this server and its API addresses with the cluster. */
export const registration = defineComponent({
  name: "server-record",
  runsIn: "agent",
  needs: { identity: nodeIdentity, store, certificates, network: podNetwork, apiListeners, publicNodeKey },
  async start({ config, identity, store, certificates, network: { addresses }, publicNodeKey }) {
    identity.save();
    await registerServer(store.storage, {
      name: config.nodeName,
      role: "server",
      requestedRole: config.role === "voter" ? "voter" : "auto",
      memberId: identity.cluster.memberId,
      peerAddress: store.member === undefined ? "" : joinHostPort(addresses.node, config.peerPort),
      address: addresses.node,
      ...(config.externalAddresses.length > 0 && { externalAddresses: config.externalAddresses }),
      ...(config.tlsNames.length > 0 && { tlsNames: config.tlsNames }),
      endpoint: isLoopbackIp(addresses.advertise) ? "" : addresses.advertise,
      apiPort: config.apiPort,
      etcdAddress: servesEtcd(config) ? joinHostPort(config.etcdListen.address, config.etcdListen.port) : "",
      zone: config.labels["topology.kubernetes.io/zone"] ?? "",
      isEligible: true,
      nodeKey: publicNodeKey(certificates),
      formats: ownNodeFormats({ isOnProbation }),
    });
    return completedOneShot;
  },
});
