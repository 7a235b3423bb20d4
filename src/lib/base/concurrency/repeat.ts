import { coalescedDelayMs } from "../time/alignment.ts";
import type { Cancel, Clock } from "../world.ts";

/**
 * Runs `work` repeatedly, waiting `pauseMs` before each run, including the first. A pause may be up to a tenth shorter,
 * to share a wakeup. `work` must not reject.
 */
export function repeat(
  clock: Pick<Clock, "after" | "uptimeMs">,
  pauseMs: number,
  work: () => Promise<void> | void,
): Cancel {
  let isCancelled = false;
  let cancel: Cancel = () => undefined;
  const wait = (): void => {
    if (!isCancelled) cancel = clock.after(coalescedDelayMs(clock, pauseMs), () => void run());
  };
  const run = async (): Promise<void> => {
    try {
      await work();
    } finally {
      wait();
    }
  };
  wait();
  return () => {
    isCancelled = true;
    cancel();
  };
}
