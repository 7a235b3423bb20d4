/** Tests pod connectivity every few seconds, and reports persistent failures as component health. */
import { probeComponent } from "#api/kubun/index.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import type { CheckResult } from "#app/checks/index.ts";
import { defineComponent, startedComponent, whileRunning } from "#app/components/index.ts";
import { hasBuiltInNetwork } from "#app/config/index.ts";
import { allNodes, containerRuntime, kubeletSetup, peerRoutes } from "#app/subprocesses/kubelet/index.ts";
import { equalJson, errorMessage, repeat } from "#lib/base/index.ts";
import { countFailures, neighborsOf, persistentFailures } from "#node/network/index.ts";
import {
  asCheckResults,
  toProbePeer,
  type ConnectivityResult,
  type Peer,
  runConnectivityChecks,
} from "./connectivity-checks.ts";

const roundMs = 4_000;
/** Peers probed per round, and by `agent check`. */
const neighborsMax = { round: 3, check: 16 } as const;
/** While all is well, only every nth round includes the checks that cost more and fail less often. */
const thoroughEvery = 3;
/** Checks over a metered link run only every nth round. */
const meteredEvery = { open: 30, failed: 6 } as const;

interface Effort {
  readonly peerCount: number;
  /** Whether the last round had a failure. */
  readonly isSuspect: boolean;
  readonly isThorough: boolean;
  readonly earlier: readonly ConnectivityResult[];
}

export const podNetworkProbe = defineComponent({
  name: probeComponent,
  runsIn: "kubelet",
  isEnabled: hasBuiltInNetwork,
  needs: { setup: kubeletSetup, runtime: containerRuntime, nodes: allNodes, routes: whileRunning(peerRoutes) },
  onError: "restart",
  start({ world, config, paths, setup: { addresses }, runtime, nodes, ...needs }) {
    const routes = needs.routes.current()!;
    const network = runtime.network!;
    const probe = network.createProbe();
    // Nodes change often, but their peer information rarely does. Caching it saves listing all nodes in every round.
    let neighbors: readonly Peer[] | undefined;
    const unsubscribe = nodes!.subscribe((change) => {
      if (change.type !== "updated" || !equalJson(toProbePeer(change.old), toProbePeer(change.object)))
        neighbors = undefined;
    });
    const runChecks = async ({
      peerCount,
      isSuspect,
      isThorough,
      earlier,
    }: Effort): Promise<readonly ConnectivityResult[]> => {
      try {
        await probe.prepare({ isSuspect });
      } catch (error) {
        const detail = "The probe cannot be attached to the pod network.";
        const failure = { code: "PodNetworkBroken", detail, remedy: errorMessage(error) } as const;
        return [{ check: "pod-network", checkId: "wiring", failure }];
      }
      neighbors ??= neighborsOf(config.nodeName, [...nodes!.list()].flatMap(toProbePeer), neighborsMax.check);
      return runConnectivityChecks({
        probe,
        network,
        config,
        paths,
        addresses,
        peers: neighbors.slice(0, peerCount),
        isThorough,
        earlier,
        routes,
      });
    };

    let counts: ReadonlyMap<string, number> = new Map();
    let rounds = 0;
    let outcomes: readonly ConnectivityResult[] = [];
    let broken: readonly ComponentProblem[] = [];
    // The first round is delayed, so the probe does not slow down node startup.
    const cancel = repeat(world.clock, roundMs, async () => {
      const isSuspect = counts.size > 0;
      const isThorough = isSuspect || rounds % thoroughEvery === 0;
      const earlier = outcomes.filter(({ failure }) => rounds % meteredEvery[failure ? "failed" : "open"] !== 0);
      rounds++;
      outcomes = await runChecks({ peerCount: neighborsMax.round, isSuspect, isThorough, earlier });
      const failures = outcomes.flatMap(({ checkId, failure }) =>
        failure && !failure.isExplained ? [{ checkId, ...failure }] : [],
      );
      counts = countFailures(
        counts,
        failures,
        new Set(outcomes.filter((each) => earlier.includes(each)).map(({ checkId }) => checkId)),
      );
      broken = persistentFailures(counts, failures);
    });
    /** Retries once after a failure, because the first full-size packet may be lost to path MTU discovery. */
    const check = async (): Promise<readonly CheckResult[]> => {
      const effort = { peerCount: neighborsMax.check, isSuspect: true, isThorough: true, earlier: [] };
      const first = await runChecks(effort);
      const last = first.some(({ failure }) => failure) ? await runChecks(effort) : first;
      // Checks over a metered link are not repeated for a while, so store the results to keep `agent status` consistent
      // with `agent check`.
      outcomes = last;
      const mtus = (neighbors ?? []).map(({ name }) => routes.pathTo(name)?.routes[0]?.mtu ?? Infinity);
      return asCheckResults(last, { config, packetBytes: Math.min(probe.packetBytes, ...mtus) });
    };
    return startedComponent({ broken: () => broken, check }, () => {
      cancel();
      unsubscribe();
      probe[Symbol.dispose]();
    });
  },
  health: ({ broken }) =>
    Array.from(new Map(broken().map(({ code, detail, remedy }) => [detail, { code, detail, remedy }])).values()),
});
