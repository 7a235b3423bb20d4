/**
 * Prevents a clone of a running node, such as a copied virtual machine, from starting. Otherwise a cloned server would
 * vote as the original and take over the original's membership record, and a cloned worker would take over the
 * original's tunnels and routes.
 *
 * The check runs only if the machine's address has changed, so that a normal boot does not wait for servers that are
 * down. A clone that this check misses is detected later through its kubelet heartbeats.
 */
import { sleep, untilAborted } from "#lib/base/index.ts";
import { defineHostComponent, completedOneShot } from "../components/component.ts";
import { readInstanceId } from "../config/instance.ts";
import { clusterIpFamilies, nodeAddress } from "../config/network/addresses.ts";
import { fetchNodeMembership } from "./membership.ts";
import { nodeIdentity } from "./node.ts";

/** The node starts unchecked if no server responds, so a busy server gets several attempts of five seconds each. */
const attemptsMax = 3;
const contestedRetryMs = 500;
const refusedRetryMs = 5_000;

type Claim = Extract<Awaited<ReturnType<typeof fetchNodeMembership>>, { type: "member" }>["claim"];

export const cloneCheck = defineHostComponent({
  name: "clone-check",
  runsIn: "agent",
  needs: { identity: nodeIdentity },
  async start({ world: { clock }, config, paths, print, identity }, { signal, waitsFor, isBlockedBy }) {
    const { nodeName } = config;
    const { cluster } = identity;
    const servers = cluster.servers.filter(({ name }) => name !== nodeName);
    if (!identity.hasMoved || servers.length === 0) return completedOneShot;
    const starting = { instance: readInstanceId(config), address: nodeAddress(config, clusterIpFamilies(config)) };
    const ask = async (attempt = 1): Promise<Claim | undefined> => {
      const answers = servers.map((peer) => fetchNodeMembership({ nodeName, cluster }, paths, { peer }, starting));
      try {
        const answer = await untilAborted(Promise.any(answers), signal);
        return answer.type === "member" ? answer.claim : undefined;
      } catch (error) {
        if (!(error instanceof AggregateError)) throw error;
        // If no server responds, start anyway: the whole cluster may have moved to new addresses.
        const hasTimedOut = error.errors.some((each: Error) => each.name === "TimeoutError");
        return hasTimedOut && attempt < attemptsMax ? ask(attempt + 1) : undefined;
      }
    };

    waitsFor("a server to confirm that no other machine runs this node");
    let claim = await ask();
    while (claim === "contested") {
      await untilAborted(sleep(clock, contestedRetryMs), signal);
      claim = (await ask()) ?? claim;
    }
    if (claim !== "refused") return completedOneShot;

    // The clone blocks forever instead of exiting. If it exited, systemd would keep restarting it, and the clone would
    // take over the node's identity the next time that the original is down for a restart.
    const detail = `another machine already runs ${nodeName}, so this one does not start`;
    isBlockedBy({ code: "NodeCloned", detail });
    print(
      "refused",
      `${detail}. To turn this clone into a separate node, run "agent reset" and join with a different --node-name`,
    );
    for (;;) {
      await untilAborted(sleep(clock, refusedRetryMs), signal);
      await ask();
    }
  },
});
