import { backoffMs } from "#lib/base/index.ts";

/**
 * The states of a reflector. Pure: time and randomness are part of the input.
 *
 *   listing ── listed ──────► watching                     from the resourceVersion of the list
 *   listing ── failed ──────► waiting ── waited ──► listing
 *   watching ── event ──────► watching                     from the resourceVersion of the event, also of a bookmark
 *   watching ── closed ─────► watching                     from the last event; immediately after a watch with events,
 *                             waiting ── waited ──► watching   else after a pause
 *   watching ── failed ─────► waiting ── waited ──► watching
 *   watching ── expired ────► listing                      410: only a new list has the missed changes;
 *                             waiting ── waited ──► listing    after a pause if the last list expired immediately
 *
 */
export type ReflectorState =
  | { readonly type: "listing"; readonly failures: number }
  | {
      readonly type: "watching";
      readonly resourceVersion: string;
      readonly sinceMs: number;
      /** Events received on the current watch. A watch that ends early without events counts as a failure. */
      readonly events: number;
      readonly failures: number;
    }
  | { readonly type: "waiting"; readonly delayMs: number; readonly failures: number; readonly next: Resumption };

type Resumption = { readonly type: "listing" } | { readonly type: "watching"; readonly resourceVersion: string };

export type ReflectorInput =
  | { readonly type: "listed"; readonly resourceVersion: string; readonly nowMs: number }
  | { readonly type: "event"; readonly resourceVersion: string }
  | { readonly type: "closed"; readonly nowMs: number; readonly chance: number }
  | { readonly type: "expired"; readonly chance: number }
  | { readonly type: "failed"; readonly chance: number; readonly retryAfterMs?: number }
  | { readonly type: "waited"; readonly nowMs: number };

export const reflectorBackoff = { initialMs: 50, maxMs: 10_000 };
/** A watch without events that ends earlier than this counts as a failure. */
export const shortWatchThresholdMs = 1_000;

export const initialReflectorState: ReflectorState = { type: "listing", failures: 0 };

export function stepReflector(state: ReflectorState, input: ReflectorInput): ReflectorState {
  switch (input.type) {
    case "listed":
      return watching(input.resourceVersion, input.nowMs, state.failures);
    case "event":
      if (state.type !== "watching") return state;
      return { ...state, resourceVersion: input.resourceVersion, events: state.events + 1, failures: 0 };
    case "closed":
      if (state.type !== "watching") return state;
      if (state.events > 0 || input.nowMs - state.sinceMs >= shortWatchThresholdMs) {
        return watching(state.resourceVersion, input.nowMs, 0);
      }
      return waiting(state, input.chance);
    case "expired":
      // The first relist is immediate. Back off if the server expires a list that it has just returned.
      if (state.type === "watching" && state.events === 0 && state.failures > 0) {
        return { ...waiting(state, input.chance), next: { type: "listing" } };
      }
      return { type: "listing", failures: state.failures + 1 };
    case "failed":
      return waiting(state, input.chance, input.retryAfterMs);
    case "waited":
      if (state.type !== "waiting") return state;
      if (state.next.type === "listing") return { type: "listing", failures: state.failures };
      return watching(state.next.resourceVersion, input.nowMs, state.failures);
  }
}

function watching(resourceVersion: string, nowMs: number, failures: number): ReflectorState {
  return { type: "watching", resourceVersion, sinceMs: nowMs, events: 0, failures };
}

function waiting(state: ReflectorState, chance: number, atLeastMs = 0): ReflectorState & { readonly type: "waiting" } {
  const next: Resumption =
    state.type === "watching" ? { type: "watching", resourceVersion: state.resourceVersion } : { type: "listing" };
  const delayMs = Math.max(atLeastMs, backoffMs(reflectorBackoff, state.failures, { float: () => chance }));
  return { type: "waiting", delayMs, failures: state.failures + 1, next };
}
