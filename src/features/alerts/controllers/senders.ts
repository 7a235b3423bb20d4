/**
 * The two alert senders. Normally the leader sends all problems. A store without a quorum has no leader and accepts no
 * writes, so each server then sends the alert about the lost quorum itself, and records on its own disk that it did.
 */
import type { Client, Informer } from "#api/client/index.ts";
import type { ComponentProblem, ProblemCatalog } from "#api/problems/index.ts";
import { type Cancel, equalJson, errorMessage, raceTimeout, type World } from "#lib/base/index.ts";
import type { ProblemScanner } from "#features/monitoring/controllers/problem-scanner.ts";
import { readProblemState } from "#features/monitoring/controllers/read-state.ts";
import { type AlertReceiver, alertReceivers, type SentAlert } from "../api/alert-receiver.ts";
import { AlertChannel, type AlertChannelOptions, type AlertObservation } from "./channel.ts";
import { findAlertDestination } from "./destination.ts";
import { alertFromProblem } from "./formats.ts";

export interface AlertSenderOptions extends AlertChannelOptions {
  readonly catalog: ProblemCatalog;
  readonly client: Client;
  readonly receivers: Informer<AlertReceiver>;
  readonly clusterDomain: string;
}

export interface AlertSender {
  /** Why recent rounds failed. A single receiver's failure is reported in its status instead. */
  problem(): ComponentProblem | undefined;
  /**
   * Waits until any in-flight message is sent and recorded, so that the next leader does not send the message again.
   */
  stop(): Promise<void>;
}

const roundMs = 10_000;
const stopMsMax = 10_000;
const failedRoundsMin = 3;

export function startLeaderAlertSender(
  options: AlertSenderOptions & { readonly scanner: ProblemScanner },
): AlertSender {
  const { catalog, client, scanner } = options;
  const channels = new Map<string, AlertChannel>();
  return startRounds(options, async (deliver) => {
    // A linearizable read sees the previous leader's records, and fails on a server that has lost its quorum.
    const { items } = await client.list(alertReceivers);
    forgetOthers(channels, items);
    const { problems, unread, timeMs } = await scanner.scan();
    const alerts = catalog.groupByCause(problems).map((each) => alertFromProblem(catalog, each, timeMs));
    await deliver(items, async (receiver) => {
      const { name = "", uid = "" } = receiver.metadata;
      const channel = channels.get(uid) ?? new AlertChannel(options, receiver.status ?? {});
      channels.set(uid, channel);
      await run(options, channel, receiver, { alerts, isComplete: unread.length === 0 });
      if (equalJson(channel.status, receiver.status ?? {})) return;
      const patch = [
        { op: "test", path: "/metadata/uid", value: uid },
        { op: "add", path: "/status", value: channel.status },
      ];
      await client.patch(alertReceivers, { name }, patch, { type: "json", subresource: "status" });
    });
    if (unread.length > 0) throw new Error(`these lists cannot be read: ${unread.join(", ")}`);
  });
}

/** Keyed by receiver UID. */
export type SentAlerts = Readonly<Record<string, readonly SentAlert[]>>;

export interface LeaderlessAlertSenderOptions extends AlertSenderOptions {
  readonly nodeName: string;
  /** The last value passed to `save`, possibly before a restart. */
  readonly sent: SentAlerts;
  readonly save: (sent: SentAlerts) => void;
}

export function startLeaderlessAlertSender(options: LeaderlessAlertSenderOptions): AlertSender {
  const { world, catalog, client, receivers, nodeName, save } = options;
  const channels = new Map<string, AlertChannel>();
  let { sent } = options;
  const detail = `Server ${nodeName} cannot reach a majority of the servers. If only this server is cut off, the others still work.`;
  return startRounds(options, async (deliver) => {
    const { state, unread } = await readProblemState(client, catalog, ["members"]);
    const nowMs = world.clock.now();
    const alerts = catalog
      .find(state, { nowMs })
      .filter(({ object }) => object.kind === "Cluster")
      .map((each) => alertFromProblem(catalog, { ...each, id: `${each.id}/${nodeName}`, detail }, nowMs));
    // Heartbeats must stop while there is no leader.
    const items = [...receivers.list()].filter(({ spec }) => spec.format !== "heartbeat");
    const needed = items.filter(({ metadata }) => alerts.length > 0 || sent[metadata.uid] !== undefined);
    forgetOthers(channels, needed);
    await deliver(needed, async (receiver) => {
      const { metadata } = receiver;
      const uid = metadata.uid;
      // Only the leader sends tests and greetings.
      const { testRequest: _, ...spec } = receiver.spec;
      const ready = { type: "Ready", status: "True", reason: "", message: "", lastTransitionTime: "" } as const;
      const channel = channels.get(uid) ?? new AlertChannel(options, { alerts: sent[uid] ?? [], conditions: [ready] });
      channels.set(uid, channel);
      await run(options, channel, { metadata, spec }, { alerts, isComplete: unread.length === 0 });
      const { alerts: known = [] } = channel.status;
      if (equalJson(known, sent[uid] ?? [])) return;
      const others = Object.entries(sent).filter(([key]) => key !== uid && channels.has(key));
      sent = Object.fromEntries(known.length === 0 ? others : [...others, [uid, known]]);
      save(sent);
    });
  });
}

async function run(
  options: AlertSenderOptions,
  channel: AlertChannel,
  receiver: AlertReceiver,
  seen: AlertObservation,
): Promise<void> {
  await channel.run(receiver, await findAlertDestination(options.client, receiver, options.clusterDomain), seen);
}

function forgetOthers(channels: Map<string, AlertChannel>, receivers: readonly AlertReceiver[]): void {
  for (const uid of channels.keys()) if (!receivers.some(({ metadata }) => metadata.uid === uid)) channels.delete(uid);
}

/** Runs `work` for all receivers concurrently, unless the sender has stopped. */
type Deliver = (receivers: readonly AlertReceiver[], work: (receiver: AlertReceiver) => Promise<void>) => Promise<void>;

/**
 * Rounds never overlap, and run only while there is a receiver. A change to a receiver's spec starts a round
 * immediately.
 */
function startRounds(
  { world, receivers }: { readonly world: World; readonly receivers: Informer<AlertReceiver> },
  round: (deliver: Deliver) => Promise<void>,
): AlertSender {
  let state: "idle" | "running" | "again" | "stopped" = "idle";
  let cancel: Cancel | undefined;
  let delivery: Promise<unknown> = Promise.resolve();
  let failures = { count: 0, cause: "" };

  const deliver: Deliver = async (all, work) => {
    if (state === "stopped") return;
    const results = Promise.allSettled(all.map(work));
    delivery = results;
    const failed = (await results).find((each) => each.status === "rejected");
    if (failed) throw failed.reason;
  };
  function runAfter(delayMs: number): void {
    cancel?.();
    cancel = world.clock.after(delayMs, () => void runRound());
  }
  async function runRound(): Promise<void> {
    if ([...receivers.list()].length === 0) {
      failures = { count: 0, cause: "" };
      return;
    }
    state = "running";
    failures = await round(deliver).then(
      () => ({ count: 0, cause: "" }),
      (error: unknown) => ({ count: failures.count + 1, cause: errorMessage(error) }),
    );
    finishRound();
  }
  function finishRound(): void {
    if (state === "stopped") return;
    runAfter(state === "again" ? 0 : roundMs);
    state = "idle";
  }
  const unsubscribe = receivers.subscribe((change) => {
    if (change.type === "updated" && change.object.metadata.generation === change.old.metadata.generation) return;
    if (state === "idle") runAfter(0);
    else if (state === "running") state = "again";
  });
  return {
    problem: () => (failures.count < failedRoundsMin ? undefined : { code: "AlertsDelayed", detail: failures.cause }),
    async stop() {
      state = "stopped";
      unsubscribe();
      cancel?.();
      await raceTimeout(world.clock, stopMsMax, { result: delivery, late: undefined });
    },
  };
}
