/** Loads the engine, and connects it to the cluster as the signed-in user. */
import type { showConfirmation } from "#dashboard/browser/components/index.ts";
import { clock, t, transport } from "#dashboard/browser/state/index.ts";
import { sleep } from "#lib/base/index.ts";
import type { UndeleteContext } from "../../api/undelete/context.ts";
import type * as Engine from "./undelete-engine.ts";

/** Defined by scripts/dashboard.ts. The playground loads the engine as a chunk instead. */
declare const UNDELETE_ENGINE: string | undefined;

const pollMs = 500;

export interface UndeleteSession {
  readonly engine: typeof Engine;
  readonly context: UndeleteContext;
}

export type Review = Parameters<typeof showConfirmation>[0];

export async function openUndeleteSession(): Promise<UndeleteSession> {
  const engine: typeof Engine = await (typeof UNDELETE_ENGINE === "string"
    ? import(new URL(UNDELETE_ENGINE, location.origin).href)
    : import("./undelete-engine.ts"));
  const client = engine.createClient({ userAgent: "kubun-dashboard", transport });
  // The work goes on if the user closes the dialog, because half of a namespace is of no use.
  return { engine, context: { client, world: { clock }, signal: new AbortController().signal, awaitResult } };
}

const awaitResult: UndeleteContext["awaitResult"] = async ({ read, pendingOf, stallMsMax }) => {
  for (let last = { pending: "", sinceMs: 0 }; ; await sleep(clock, pollMs)) {
    const state = await read();
    const pending = pendingOf(state);
    if (pending === undefined) return state;
    if (pending !== last.pending) last = { pending, sinceMs: clock.monotonicMs() };
    if (clock.monotonicMs() - last.sinceMs >= stallMsMax) throw new Error(t.undeleteStalled(pending));
  }
};
