/**
 * Offline mode for a starting server. A server has no API until it has a quorum. If reaching quorum takes long, or
 * its store has failed, the server starts its subprocesses with the objects in their offline caches. Once the API is
 * up, they are replaced in the same way as in an agent restart, so pods and ports are not interrupted.
 */
import { errorMessage } from "#lib/base/index.ts";
import { nodeAccess, onStartedOffline, podNetwork } from "../common/node.ts";
import { offlineMode } from "../common/offline-mode.host.ts";
import { subprocesses } from "../common/subprocesses.host.ts";
import {
  defineComponent,
  completedOneShot,
  type ComponentHealthResult,
  startedComponent,
} from "../components/component.ts";
import { ownRunner } from "../components/runner.ts";
import { connectToApi } from "../subprocesses/api-access.host.ts";
import { nodeCertificateAccessOf } from "./api/api-socket.host.ts";
import { certificates } from "./certificates/certificates.host.ts";
import { earlyPodNetwork } from "./membership/pod-network.ts";
import { storeAttempt } from "./store/store.ts";
import type { NodeStore } from "./store/node-store.ts";
import { serverComposition } from "./composition.ts";

/** Calling `end` on the value stops the offline subprocesses. */
export const withoutQuorum = defineComponent({
  name: "offline-start",
  runsIn: "agent",
  needs: {
    runner: ownRunner,
    composition: serverComposition,
    offlineMode,
    attempt: storeAttempt,
    certificates,
    network: earlyPodNetwork,
    subprocesses,
    onStartedOffline,
  },
  start({
    world,
    paths,
    runner,
    composition,
    offlineMode,
    attempt,
    certificates,
    network,
    subprocesses,
    onStartedOffline,
  }) {
    const nested = runner.nested("agent");
    let hasBegun = false;
    let isEnding = false;
    let isOver = false;
    const startOffline = async (): Promise<void> => {
      await offlineMode.canStart("kubelet");
      if (isOver || network === undefined) return;
      // Nothing is listening on this socket yet.
      const api = { type: "socket", path: paths.apiSocket, token: "none" } as const;
      nested.provide(podNetwork, network);
      nested.provide(nodeAccess, {
        ...nodeCertificateAccessOf(certificates),
        credentials: { kubelet: api, proxy: api, dns: api },
        proxyClient: () => connectToApi(api, "agent"),
        proxyTransport: async () => async () => new Response(null, { status: 503 }),
      });
      hasBegun = true;
      await nested.start(composition.offlineComponents);
      onStartedOffline();
    };
    let problem: ComponentHealthResult;
    startOffline().catch((error: unknown) => {
      if (isEnding) return;
      world.log.error("failed to start in offline mode", { error });
      problem = {
        code: "OfflineModeUnavailable",
        detail: `pods wait for a quorum: ${errorMessage(error)}`,
        remedy: "Restart the agent.",
      };
    });
    let { store } = attempt;
    void attempt.failed.then(() => {
      store = undefined;
      offlineMode.use(probe);
    });
    // These subprocesses cannot use the API, so they stay offline until they are replaced.
    const probe = async () => ((isOver || !hasBegun) && store && hasLeader(store) ? ("connected" as const) : undefined);
    offlineMode.use(probe);
    const end = async (): Promise<void> => {
      isEnding = true;
      if (hasBegun) {
        await nested.stop();
        // The runner abandons a component that is still starting, and its successor must not get the same process.
        await subprocesses.untilStopped();
      }
      isOver = true;
      offlineMode.use(probe);
    };
    return startedComponent({ end, problem: () => (isOver ? undefined : problem) }, end);
  },
  health: ({ problem }) => problem(),
});

export const withQuorum = defineComponent({
  name: "offline-start-handover",
  runsIn: "agent",
  needs: { withoutQuorum },
  async start({ withoutQuorum }) {
    await withoutQuorum.end();
    return completedOneShot;
  },
});

/**
 * A sole voter counts as having a leader, because it elects itself however long its log takes to replay. A server with
 * an external etcd never goes offline.
 */
function hasLeader({ member }: NodeStore): boolean {
  if (member === undefined) return true;
  const { leader, memberId, configuration } = member.status();
  const voters = configuration.voters.flat();
  return leader !== 0 || (voters.length === 1 && voters[0] === memberId);
}
