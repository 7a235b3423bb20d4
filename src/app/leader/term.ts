/** Slots that the leader's components receive for one term. */
import type { LeaderKey } from "#store/mvcc/index.ts";
import { defineComponentSlot } from "../components/component.ts";

/** Fences the leader's writes: the store rejects a write with this key once another server is the leader. */
export const leaderKey = defineComponentSlot<LeaderKey>("leader-key");

/** Called when the controllers have processed everything that existed when they started. */
export const onSettled = defineComponentSlot<() => void>("on-settled");
