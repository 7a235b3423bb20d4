import { type Clock, raceTimeout } from "#lib/base/index.ts";

/** RFC 8305 §5 recommends this delay between two attempts. */
const headStartMs = 250;

/**
 * Returns the first candidate found to work, or undefined if none does. As in Happy Eyeballs, each candidate gets a
 * head start on the next. `works` must not reject.
 */
export async function raceByPreference<T>(
  clock: Pick<Clock, "after">,
  candidates: readonly T[],
  works: (candidate: T) => Promise<boolean>,
): Promise<T | undefined> {
  const winner = Promise.withResolvers<T>();
  const attempts: Promise<undefined>[] = [];
  for (const candidate of candidates) {
    const attempt = works(candidate).then((does): undefined => {
      if (does) winner.resolve(candidate);
    });
    attempts.push(attempt);
    const found = await raceTimeout(clock, headStartMs, {
      result: Promise.race([winner.promise, attempt]),
      late: undefined,
    });
    if (found !== undefined) return found;
  }
  return Promise.race([winner.promise, Promise.all(attempts).then(() => undefined)]);
}
