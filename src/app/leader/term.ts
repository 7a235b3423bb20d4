/** The values that the components of the leader get for one term. */
import type { LeaderKey } from "#store/mvcc/index.ts";
import { defineSlot } from "../components/component.ts";

/** `leaderKey` guards every write of these components: the store refuses the write once another server leads. */
export const leaderKey = defineSlot<LeaderKey>("the key of the leader");

/** The controllers call `onSettled` when they have done everything that they found at their start. */
export const onSettled = defineSlot<() => void>("the listener of the controllers");
