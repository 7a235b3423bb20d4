import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { RaftLog } from "./log.ts";
import type { Entry } from "./messages.ts";

const entry = (index: number, term: number, size = 1): Entry => ({ index, term, data: new Uint8Array(size) });
const configuration = (...voters: readonly number[]) => ({ voters: [voters], learners: [] });
const log = (...terms: readonly number[]) =>
  new RaftLog(
    { index: 0, term: 0 },
    configuration(1),
    terms.map((term, i) => entry(i + 1, term)),
    0,
  );
const terms = (of: RaftLog) =>
  Array.from({ length: of.lastIndex - of.firstIndex + 1 }, (_, i) => of.term(of.firstIndex + i));

test("accept() appends, skips existing entries, and truncates only at a conflict", () => {
  const target = log(1, 1, 2);
  expect(target.accept({ index: 4, term: 2 }, [entry(5, 3)])).toBe(false);
  expect(target.accept({ index: 3, term: 1 }, [entry(4, 3)])).toBe(false);
  // A delayed message with fewer entries than the log removes nothing.
  expect(target.accept({ index: 0, term: 0 }, [entry(1, 1), entry(2, 1)])).toBe(true);
  expect(terms(target)).toEqual([1, 1, 2]);
  expect(target.accept({ index: 2, term: 1 }, [entry(3, 3), entry(4, 3)])).toBe(true);
  expect(terms(target)).toEqual([1, 1, 3, 3]);
  expect([target.stable, target.unstable(100).map(({ index }) => index)]).toEqual([2, [3, 4]]);
});

test("a committed entry is never replaced", () => {
  const target = log(1, 1);
  target.commitTo(2);
  expect(() => target.accept({ index: 1, term: 1 }, [entry(2, 2)])).toThrow("replacing a committed entry");
  expect(() => target.commitTo(3)).toThrow("missing");
  expect(target.commitTo(1)).toBe(false);
});

test("an entry that was replaced while it was written does not become stable", () => {
  const target = log(1);
  target.accept({ index: 1, term: 1 }, [entry(2, 1), entry(3, 1)]);
  target.accept({ index: 1, term: 1 }, [entry(2, 2)]);
  expect(target.stableTo({ index: 3, term: 1 })).toBe(false);
  expect(target.stableTo({ index: 2, term: 1 })).toBe(false);
  expect(target.stable).toBe(1);
  expect(target.stableTo({ index: 2, term: 2 })).toBe(true);
  expect(target.stable).toBe(2);
});

test("committed entries are returned once, in batches, and may be dropped only afterwards", () => {
  const target = log(1, 1, 1, 1);
  target.commitTo(4);
  expect(target.takeCommitted(3, 2).map(({ index }) => index)).toEqual([1, 2]);
  expect(() => target.drop(3)).toThrow("still needed");
  target.drop(2);
  expect([target.firstIndex, target.term(2), target.term(1)]).toEqual([3, 1, undefined]);
  expect(target.takeCommitted(4, 100).map(({ index }) => index)).toEqual([3, 4]);
  expect(target.takeCommitted(4, 100)).toEqual([]);
});

test("slice() returns at least one entry, however large", () => {
  const target = new RaftLog(
    { index: 0, term: 0 },
    configuration(1),
    [entry(1, 1, 50), entry(2, 1, 5), entry(3, 1, 5)],
    0,
  );
  expect(target.slice(1, 10).map(({ index }) => index)).toEqual([1]);
  expect(target.slice(2, 10).map(({ index }) => index)).toEqual([2, 3]);
});

test("agreement() returns an index at which logs with a common prefix may still match", async () => {
  const history = fc.array(fc.integer({ min: 1, max: 4 }), { maxLength: 6 }).map((list) => list.sort());
  await fc.assert(
    fc.property(history, history, history, (shared, left, right) => {
      const least = shared.at(-1) ?? 1;
      const [ours, theirs] = [left, right].map((tail) => log(...shared, ...tail.filter((term) => term >= least)));
      // The follower's hint for the leader's last entry, then the leader's answer to it.
      const hint = theirs!.agreement(ours!.lastIndex, ours!.lastTerm);
      const next = ours!.agreement(hint.index, hint.term);
      expect(next.index).toBeGreaterThanOrEqual(shared.length);
    }),
  );
});

test("the latest configuration in the log is in effect until it is truncated", () => {
  const target = log(1);
  target.append([{ ...entry(2, 1, 0), configuration: configuration(1, 2) }, entry(3, 1)]);
  target.append([{ ...entry(4, 1, 0), configuration: configuration(1, 2, 3) }]);
  expect([target.configuration, target.configurationIndex]).toEqual([configuration(1, 2, 3), 4]);
  target.accept({ index: 3, term: 1 }, [entry(4, 2), entry(5, 2)]);
  expect([target.configuration, target.configurationIndex]).toEqual([configuration(1, 2), 2]);
  expect([1, 2, 5].map((index) => target.configurationAt(index))).toEqual([
    configuration(1),
    configuration(1, 2),
    configuration(1, 2),
  ]);
  target.commitTo(5);
  target.takeCommitted(5, 100);
  target.stableTo({ index: 5, term: 2 });
  target.drop(3);
  expect([target.configuration, target.configurationAt(3)]).toEqual([configuration(1, 2), configuration(1, 2)]);
  expect(() => target.configurationAt(1)).toThrow("the configuration at a dropped index");
  target.reset({ index: 9, term: 3 }, configuration(7));
  expect([target.configuration, target.configurationIndex]).toEqual([configuration(7), 9]);
});
