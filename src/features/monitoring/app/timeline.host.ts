/** The leader components that evaluate the cluster's problems and record the timeline. */
import type { ComponentProblem } from "#api/problems/index.ts";
import { defineHostComponent, startedComponent } from "#app/components/index.ts";
import { leaderKey } from "#app/leader/index.ts";
import { apiServer, hostExtensions, store, systemUser } from "#app/server/index.ts";
import { type Cancel, errorMessage, raceTimeout } from "#lib/base/index.ts";
import type { Storage } from "#store/mvcc/index.ts";
import type { TimelineEntry } from "../api/timeline.ts";
import { ProblemScanner } from "../controllers/problem-scanner.ts";
import type { TimelineRecorder } from "../controllers/timeline/recorder.ts";

/** The timeline reads the same objects as the alert sender. */
const caller = { user: systemUser("system:alerts"), userAgent: "agent" };
/** Keeps the recorder's work out of the server's startup. */
const firstRoundMs = 2_000;
const roundMs = 10_000;
const stopMsMax = 500;
const failedRoundsMin = 3;

/** Does nothing until the timeline or the alert sender asks for a scan. */
export const problemScanner = defineHostComponent({
  name: "problem-scanner",
  runsIn: "leader",
  needs: { apiServer, store, extensions: hostExtensions },
  start({ world, apiServer, store, extensions }) {
    const scanner = new ProblemScanner({
      world,
      client: apiServer.clientFor(caller),
      catalog: extensions.problemCatalog,
      onNextChange: (listener) => onNextChange(store.storage, listener),
    });
    return startedComponent(scanner, () => scanner.stop());
  },
});

/** Ignores Leases, which are renewed even in an idle cluster. The watch ends at once, so a busy cluster pays little. */
function onNextChange(storage: Storage, listener: () => void): Cancel {
  const watch = storage.watch(
    { key: "/registry/", rangeEnd: "/registry0" },
    {
      onEvents(events) {
        if (events.every(({ kv }) => kv.key.startsWith("/registry/coordination.k8s.io/leases/"))) return;
        watch.cancel();
        listener();
      },
      onClosed: listener,
    },
  );
  return () => watch.cancel();
}

export const timeline = defineHostComponent({
  name: "timeline",
  runsIn: "leader",
  isEnabled: ({ disabled, isApiOnly }) => !disabled.has("monitoring") && !disabled.has("controllers") && !isApiOnly,
  needs: { apiServer, store, leaderKey, scanner: problemScanner, extensions: hostExtensions },
  onError: "restart",
  start({ world, config: { nodeName }, apiServer, store, leaderKey, scanner, extensions }) {
    const { clock, log } = world;
    let recorder: TimelineRecorder | undefined;
    let failures = { count: 0, detail: "" };
    let isStopped = false;
    let round = Promise.resolve();
    let cancel = schedule(firstRoundMs);

    function schedule(delayMs: number): Cancel {
      return clock.after(delayMs, () => {
        round = runRound();
      });
    }
    async function runRound(): Promise<void> {
      try {
        recorder ??= await (
          await import("../controllers/timeline/recorder.ts")
        ).TimelineRecorder.start({
          world,
          nodeName,
          scanner,
          client: apiServer.clientFor(caller),
          catalog: extensions.problemCatalog,
          store: (await import("./timeline-store.ts")).createTimelineStore(store.storage, leaderKey),
        });
        if (!isStopped) await recorder.runRound();
        failures = { count: 0, detail: "" };
      } catch (error) {
        failures = { count: failures.count + 1, detail: errorMessage(error) };
      }
      if (!isStopped) cancel = schedule(roundMs);
    }
    const value = {
      add: (subject: string, entry: TimelineEntry) => recorder?.add(subject, entry),
      problem: (): ComponentProblem | undefined =>
        failures.count < failedRoundsMin ? undefined : { code: "TimelineIncomplete", detail: failures.detail },
    };
    return startedComponent(value, async () => {
      isStopped = true;
      cancel();
      // The next leader derives what this write would have told it.
      const result = round
        .then(() => recorder?.stop())
        .catch((error: unknown) => log.debug("failed to save the timeline", { error }));
      await raceTimeout(clock, stopMsMax, { result, late: undefined });
    });
  },
  health: ({ problem }) => problem(),
});
