/** Times work that is repeated. */

export interface Timings {
  readonly eachMs: readonly number[];
  readonly perSecond: number;
}

/** Runs `work` for the numbers from 0 to `count - 1`. */
export async function timeAll(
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
