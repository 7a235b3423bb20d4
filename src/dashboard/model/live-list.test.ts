import { expect, test } from "bun:test";
import { forbidden, type KubeList, type KubeObject } from "#api/index.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { type ListEvent, type ListState, LiveList, publishPeriodMs, type ListQueryParams } from "./live-list.ts";

const object = (name: string, resourceVersion = "1"): KubeObject => ({ metadata: { name, resourceVersion } });

/** Creates a list whose server and clock are controlled by the test. */
function setUp({ isPast = false } = {}) {
  const world = createFakeWorld();
  const lists: (PromiseWithResolvers<KubeList> & { query: ListQueryParams })[] = [];
  const watches: (PromiseWithResolvers<void> & {
    query: ListQueryParams;
    signal: AbortSignal;
    send: (event: ListEvent<KubeObject>) => void;
  })[] = [];
  const published: ListState<KubeObject>[] = [];
  const list = new LiveList<KubeObject>(
    {
      list: (query) => lists[lists.push({ ...Promise.withResolvers(), query }) - 1]!.promise,
      watch: isPast
        ? undefined
        : (query, signal, send) =>
            watches[watches.push({ ...Promise.withResolvers(), query, signal, send }) - 1]!.promise,
    },
    { clock: world.clock, random: { float: () => 1 } },
    (state) => published.push(state),
  );
  const pass = (ms: number) => world.settle().then(() => world.advance(ms));
  const answer = (names: readonly string[], more?: string) => {
    lists
      .at(-1)!
      .resolve({ items: names.map((name) => object(name)), metadata: { resourceVersion: "7", continue: more } });
    return pass(publishPeriodMs);
  };
  const shown = () => published.at(-1)!.items.map(({ metadata }) => metadata.name);
  return { list, lists, watches, published, pass, answer, shown };
}

test("each page is shown immediately, and the watch starts at the list's resource version", async () => {
  const { lists, watches, published, answer, shown } = setUp();
  await answer(["a"], "next");
  expect([shown(), published.at(-1)!.isComplete, lists[1]!.query["continue"]]).toEqual([["a"], false, "next"]);
  await answer(["b"]);
  expect([shown(), published.at(-1)!.isComplete, watches[0]!.query["resourceVersion"]]).toEqual([
    ["a", "b"],
    true,
    "7",
  ]);
});

test("a thousand changes are batched into two updates, the first of them immediate", async () => {
  const { watches, published, pass, answer, shown } = setUp();
  await answer(["a"]);
  const before = published.length;
  for (let count = 0; count < 1000; count++) watches[0]!.send({ type: "MODIFIED", object: object("b", String(count)) });
  watches[0]!.send({ type: "DELETED", object: object("a") });
  await pass(publishPeriodMs);
  expect([published.length - before, shown()]).toEqual([2, ["b"]]);
});

test("a closed watch resumes from its last bookmark, and an expired one relists", async () => {
  const { lists, watches, pass, answer, shown } = setUp();
  await answer(["a"]);
  watches[0]!.send({ type: "BOOKMARK", object: object("", "9") });
  watches[0]!.resolve();
  await pass(1_000);
  expect([lists.length, watches[1]!.query["resourceVersion"]]).toEqual([1, "9"]);
  watches[1]!.send({ type: "ERROR", object: { metadata: {}, code: 410 } });
  watches[1]!.resolve();
  await pass(1_000);
  await answer(["b"], "next");
  expect(shown()).toEqual(["a"]);
  await answer(["c"]);
  expect(shown()).toEqual(["b", "c"]);
});

test("cached items are kept on disconnect, but cleared when permission is revoked", async () => {
  const { lists, watches, published, pass, answer, shown } = setUp();
  await answer(["a"]);
  watches[0]!.reject(new Error("refused"));
  await pass(1_000);
  expect(published.at(-1)!.error).toBeUndefined();
  lists[1]!.reject(new Error("no answer"));
  await pass(2_000);
  expect([shown(), published.at(-1)!.error]).toEqual([["a"], new Error("no answer")]);
  lists[2]!.reject(forbidden({ group: "", resource: "pods" }, "", "no"));
  await pass(10_000);
  expect([shown(), lists.length]).toEqual([[], 3]);
});

test("an unresponsive connection is aborted, and stop aborts all requests", async () => {
  const { list, watches, pass, answer } = setUp();
  await answer([]);
  await pass(400_000);
  expect(watches[0]!.signal.aborted).toBe(true);
  watches[0]!.resolve();
  list.stop();
  await pass(1_000);
  expect(watches).toHaveLength(1);
});

test("a historical list is read once", async () => {
  const { lists, pass, answer } = setUp({ isPast: true });
  await answer(["a"]);
  await pass(100_000);
  expect(lists).toHaveLength(1);
});
