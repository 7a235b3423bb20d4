/** Scrubs the store's files in the background, on request, and before the state in memory is discarded. */
import { existsSync } from "node:fs";
import { setImmediate } from "node:timers/promises";
import { repeat } from "#lib/base/index.ts";
import { repeatScrub } from "#lib/scrub/index.ts";
import type { Member, ScrubResult } from "#store/member/index.ts";
import { type ComponentHealthResult, defineHostComponent, startedComponent } from "../../components/component.ts";
import { store } from "./store.ts";

/** A crash would lose every write to a deleted log, so deletions cannot wait for the daily scrub. */
const listingPeriodMs = 10_000;
/** A repair fails while the disk is full, or while the log has entries that no quorum has committed. */
const retryMs = 5 * 60_000;

export const storeScrub = defineHostComponent({
  name: "store-scrub",
  runsIn: "agent",
  needs: { store },
  start({ world, store: { member } }) {
    let unrepaired: ScrubResult["unrepaired"] = [];
    const scrub = async (rest: () => Promise<void> = () => setImmediate()): Promise<ScrubResult | undefined> => {
      const result = await member?.scrub(rest);
      unrepaired = result?.unrepaired ?? [];
      return result;
    };
    const scrubIf = async (isNeeded: () => boolean | Promise<boolean>): Promise<void> => {
      try {
        if (await isNeeded()) await scrub();
      } catch (error) {
        world.log.warn("failed to scrub the store", { error });
      }
    };
    const health = (): ComponentHealthResult =>
      unrepaired.map(({ path, damage }) => ({ code: "StoreFileDamaged", detail: `${path}: ${damage}` }));

    const stack = new AsyncDisposableStack();
    if (member !== undefined) {
      const hasNewLoss = () => unrepaired.length === 0 && lacksFiles(member);
      stack.defer(async () => {
        await scrub();
        for (const file of unrepaired) world.log.error("stopping with a damaged store file", { ...file });
      });
      stack.defer(repeatScrub(world, scrub));
      stack.defer(repeat(world.clock, listingPeriodMs, () => scrubIf(hasNewLoss)));
      stack.defer(repeat(world.clock, retryMs, () => scrubIf(() => unrepaired.length > 0)));
    }
    return startedComponent({ scrub, health }, stack);
  },
  health: ({ health }) => health(),
});

const lacksFiles = async (member: Member): Promise<boolean> =>
  (await member.listFiles()).some(({ path }) => !existsSync(path));
