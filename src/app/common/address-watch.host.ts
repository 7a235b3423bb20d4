/** Restarts the node when the machine's IP address changes, for example after a new DHCP lease. Pods keep running. */
import { networkInterfaces } from "node:os";
import { repeat } from "#lib/base/index.ts";
import { defineHostComponent, startedComponent } from "../components/component.ts";
import { machineIpAddresses, withPreferredAddresses } from "../config/network/preferred-addresses.host.ts";
import { endNode, nodeIdentity } from "./node.ts";

const checkMs = 3_000;

export const addressWatch = defineHostComponent({
  name: "address-watch",
  runsIn: "agent",
  needs: { identity: nodeIdentity, endNode },
  onError: "restart",
  start({ world, config, identity, endNode }) {
    const inUse = config.preferredAddresses?.[0];
    const card = cardOf(inUse);
    const state = { lost: undefined as string | undefined };
    const check = (): void => {
      // An unplugged interface keeps its address, so the node keeps using it.
      const isPresent = inUse !== undefined && machineIpAddresses().includes(inUse);
      state.lost = isPresent ? undefined : inUse;
      if (isPresent) return;
      const { servers } = identity.cluster;
      const next = withPreferredAddresses(config, servers).preferredAddresses?.[0];
      // While the interface waits for a lease, do not switch to another interface: other nodes may be unable to reach
      // it.
      const isOnlyServer = servers.every(({ name }) => name === config.nodeName);
      if (next === inUse || (inUse !== undefined && !isOnlyServer && (next === undefined || cardOf(next) !== card)))
        return;
      world.log.warn("machine address changed", { before: inUse ?? "none", now: next ?? "none" });
      endNode("readdressed");
    };
    return startedComponent(state, repeat(world.clock, checkMs, check));
  },
  health: ({ lost }) =>
    lost === undefined ? undefined : { code: "NodeAddressLost", detail: `the machine has lost its address ${lost}` },
});

const cardOf = (address: string | undefined): string | undefined =>
  Object.entries(networkInterfaces()).find(([, all]) => all?.some((each) => each.address === address))?.[0];
