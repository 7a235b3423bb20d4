/** Timing helpers for repeated operations. */

export interface Timings {
  readonly eachMs: readonly number[];
  readonly perSecond: number;
}

/** Times `work` for each index from 0 to `count - 1`, with up to `atOnce` concurrent calls. */
export async function timeConcurrently(
  count: number,
  atOnce: number,
  work: (index: number) => Promise<unknown>,
): Promise<Timings> {
  const eachMs: number[] = [];
  let next = 0;
  const worker = async () => {
    while (next < count) {
      const index = next++;
      eachMs.push(await timeMs(() => work(index)));
    }
  };
  const allMs = await timeMs(() => Promise.all(Array.from({ length: atOnce }, worker)));
  return { eachMs, perSecond: (count / allMs) * 1000 };
}

export async function timeMs(work: () => Promise<unknown>): Promise<number> {
  const began = performance.now();
  await work();
  return performance.now() - began;
}
