/** Blocks startup until this replica has caught up with everything that the cluster had committed. */
import { rejoinAdvice } from "#cluster/membership/index.ts";
import { sleep, untilAborted } from "#lib/base/index.ts";
import type { ServerAddress } from "#store/cluster/index.ts";
import { type Storage, StorageError } from "#store/mvcc/index.ts";
import { startingAdminSocketNode } from "../../admin-socket/methods.ts";
import { adminSocketServer, endNode, nodeIdentity } from "../../common/node.ts";
import { subprocesses } from "../../common/subprocesses.host.ts";
import { defineComponent, completedOneShot } from "../../components/component.ts";
import { ownRunner } from "../../components/runner.ts";
import { withPreferredAddresses } from "../../config/network/preferred-addresses.host.ts";
import type { NodeConfig } from "../../config/node-config.ts";
import { store } from "./store.ts";
import { releaseClusterPorts } from "./quorum.host.ts";

const pollMs = 100;
/** A message is printed after waiting this long. */
const announceMs = 1_000;
/**
 * After waiting this long for a quorum, the server checks whether leftover Service proxy rules are
 * keeping it from reaching the other servers.
 */
const suspicionMs = 5_000;

export const quorum = defineComponent({
  name: "quorum",
  runsIn: "agent",
  needs: {
    runner: ownRunner,
    socket: adminSocketServer,
    subprocesses,
    identity: nodeIdentity,
    store,
    endNode,
    releaseClusterPorts,
  },
  async start(context, { signal, waitsFor }) {
    const { world, config, print, runner, subprocesses, identity } = context;
    const { storage, member } = context.store;
    const others = identity.cluster.servers.filter(({ name }) => name !== config.nodeName);
    const listed = (servers: readonly ServerAddress[]) =>
      servers.length === 0 ? "" : `: ${servers.map(({ name, address }) => `${name} at ${address}`).join(", ")}`;
    const lookAt = async (servers: readonly ServerAddress[]): Promise<void> => {
      waitsFor(
        `a majority of the servers${listed(servers)}`,
        `Run "agent status" on each. Start any that are down, and check that port ${config.peerPort}/tcp is open between them. ` +
          'If they have new addresses, run "agent member update NAME=ADDRESS…" on each node.',
      );
      await context.store.useServers(servers);
    };
    context.socket.offer({
      ...startingAdminSocketNode(() => subprocesses.componentsWith(runner)),
      stopPods: () => subprocesses.stopPods(),
      subprocesses: () => subprocesses.list(),
      offline: () => subprocesses.offlineMode.status,
      async useServers(servers) {
        identity.changeCluster({ servers });
        await lookAt(servers);
      },
      storage,
      member,
    });
    let isAnnounced = false;
    const announce = (): void => {
      if (!isAnnounced) print("waiting", `for the other servers${listed(others)}`);
      isAnnounced = true;
    };
    await lookAt(others);
    // The first read can take seconds.
    const cancel = others.length > 0 ? world.clock.after(announceMs, announce) : undefined;
    using _timer = { [Symbol.dispose]: () => cancel?.() };
    for (let waitedMs = 0; !(await untilAborted(isReadable(storage), signal)); waitedMs += pollMs) {
      announce();
      // The replica is replaying its log in the meantime, and may only now have the servers' records.
      await context.store.useServers(identity.cluster.servers);
      if (waitedMs === suspicionMs) await context.releaseClusterPorts(config, world.log);
      if (waitedMs === suspicionMs) {
        world.log.warn(
          `this server reaches no quorum. If it was removed or the cluster was restored, it is no longer a member; ${rejoinAdvice}`,
        );
      }
      await sleep(world.clock, pollMs);
    }
    // A machine that booted without a network would otherwise advertise a loopback address.
    if (isAnnounced && !hasAddress(config) && hasAddress(withPreferredAddresses(config, others))) {
      context.endNode("readdressed");
      await untilAborted(new Promise(() => undefined), signal);
    }
    return completedOneShot;
  },
});

/** The read is linearizable, so it fails without a leader. Rejects if the store is closed. */
async function isReadable(storage: Storage): Promise<boolean> {
  try {
    await storage.range({ key: "/kubun/", countOnly: true });
    return true;
  } catch (error) {
    if (error instanceof StorageError && error.type !== "Closed") return false;
    throw error;
  }
}

const hasAddress = ({ preferredAddresses = [] }: NodeConfig): boolean => preferredAddresses.length > 0;
