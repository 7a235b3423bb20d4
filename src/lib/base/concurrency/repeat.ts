import type { Cancel, Clock } from "../world.ts";

/** Runs `work` repeatedly, waiting `pauseMs` before each run, including the first. `work` must not reject. */
export function repeat(clock: Pick<Clock, "after">, pauseMs: number, work: () => Promise<void> | void): Cancel {
  let isCancelled = false;
  let cancel: Cancel = () => undefined;
  const wait = (): void => {
    if (!isCancelled) cancel = clock.after(pauseMs, () => void run());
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
