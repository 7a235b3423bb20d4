import { expect, test } from "bun:test";
import type { CacheEvent } from "./entry.ts";
import { keyWatchTrigger } from "./field-index.ts";
import { type CacheWatcher, WatcherIndex } from "./watcher-index.ts";

function setUp() {
  const index = new WatcherIndex();
  const received: string[] = [];
  function add(name: string, key?: string, onEvent?: () => void): CacheWatcher {
    const watcher: CacheWatcher = {
      trigger: key === undefined ? undefined : keyWatchTrigger(key),
      deliver() {
        received.push(name);
        onEvent?.();
      },
      bookmark: () => undefined,
      end: () => undefined,
    };
    index.add(watcher);
    return watcher;
  }
  function receiversOf(key: string, previousKey?: string): readonly string[] {
    index.deliver({ entry: { key }, previous: previousKey && { key: previousKey } } as CacheEvent);
    return received.splice(0);
  }
  return { index, add, receiversOf };
}

test("an event is dispatched to watchers of its old and new index values, and to unindexed watchers", () => {
  const { index, add, receiversOf } = setUp();
  const watchers = [add("all"), add("a", "a"), add("b1", "b"), add("b2", "b"), add("b3", "b")];
  expect(receiversOf("a", "a")).toEqual(["all", "a"]);
  expect(receiversOf("b", "a")).toEqual(["all", "b1", "b2", "b3", "a"]);
  expect(receiversOf("c")).toEqual(["all"]);
  expect(index.all()).toEqual(watchers);
});

test("deleting a watcher twice does not delete its successor", () => {
  const { index, add, receiversOf } = setUp();
  const first = add("first", "a");
  index.delete(first);
  add("second", "a");
  index.delete(first);
  expect(receiversOf("a")).toEqual(["second"]);
});

test("removing a watcher during dispatch does not skip the next watcher", () => {
  const { index, add, receiversOf } = setUp();
  const first: CacheWatcher = add("first", "a", () => index.delete(first));
  const second: CacheWatcher = add("second", "a", () => index.delete(second));
  expect(receiversOf("a")).toEqual(["first", "second"]);
  expect(index.all()).toEqual([]);
});
