import { describe, expect, test } from "bun:test";
import { resources } from "#api/index.ts";
import { resourcePrefix } from "../registry/keys.ts";
import { ResourceCache } from "./resource-cache.ts";
import type { CacheWatcher } from "./watcher-index.ts";
import { keyWatchTrigger, nodeNameField, nodeNameGetter, type WatchTrigger } from "./field-index.ts";

const pods = resources.find((each) => each.plural === "pods")!;
const prefix = resourcePrefix(pods);

class Scene {
  readonly cache = new ResourceCache(prefix, { events: 100, bytes: 1_000_000 }, 0);
  #revision = 0;

  put(name: string, nodeName = "", namespace = "default"): void {
    const object = { apiVersion: "v1", kind: "Pod", metadata: { name, namespace }, spec: { nodeName } };
    this.cache.apply({ type: "put", kv: this.#kv(`${prefix}${namespace}/${name}`, JSON.stringify(object)) });
  }

  delete(name: string): void {
    this.cache.apply({ type: "delete", kv: this.#kv(`${prefix}default/${name}`, "") });
  }

  /** The names of the objects whose events a watcher with this trigger gets. */
  watch(trigger: WatchTrigger | undefined): string[] {
    const delivered: string[] = [];
    const watcher: CacheWatcher = {
      trigger,
      deliver: ({ type, entry }) => void delivered.push(`${type} ${entry.namespace}/${entry.name}`),
      bookmark: () => {},
      end: () => {},
    };
    this.cache.add(watcher);
    return delivered;
  }

  candidates(trigger: WatchTrigger, namespace = ""): string[] {
    return this.cache.candidates({ namespace, trigger }).map(({ name }) => name);
  }

  #kv(key: string, value: string) {
    const modRevision = ++this.#revision;
    return {
      key,
      value: new TextEncoder().encode(value),
      modRevision,
      createRevision: modRevision,
      version: 1,
      lease: 0,
    };
  }
}

const onNode = (value: string): WatchTrigger => ({ field: nodeNameField, value, valueOf: nodeNameGetter(pods) });

describe("an indexed watcher", () => {
  test("for one object receives no events for other objects, even with the same name in another namespace", () => {
    const scene = new Scene();
    const delivered = scene.watch(keyWatchTrigger(`${prefix}default/a`));
    const all = scene.watch(undefined);
    scene.put("a");
    scene.put("b");
    scene.put("a", "", "other");
    scene.delete("a");
    expect(delivered).toEqual(["ADDED default/a", "DELETED default/a"]);
    expect(all).toHaveLength(4);
    expect(scene.candidates(keyWatchTrigger(`${prefix}default/a`))).toEqual([]);
    expect(scene.candidates(keyWatchTrigger(`${prefix}other/a`))).toEqual(["a"]);
  });

  test("for one node receives add, update and delete events for its pods", () => {
    const scene = new Scene();
    const mine = scene.watch(onNode("n1"));
    const other = scene.watch(onNode("n2"));
    scene.put("a");
    scene.put("a", "n1");
    scene.put("a", "n1");
    scene.put("a", "n2");
    scene.delete("a");
    expect(mine).toEqual(["MODIFIED default/a", "MODIFIED default/a", "MODIFIED default/a"]);
    expect(other).toEqual(["MODIFIED default/a", "DELETED default/a"]);
  });

  test.each([
    ["indexed", true, ["b", "c"]],
    ["not indexed", false, ["a", "b", "c", "d"]],
  ])("selects its candidate objects when the node field is %s", (_, isIndexed, expected) => {
    const scene = new Scene();
    scene.put("d", "n1");
    if (isIndexed) scene.cache.indexBy(nodeNameField, nodeNameGetter(pods));
    scene.put("c", "n1");
    scene.put("b", "n2");
    scene.put("b", "n1");
    scene.put("a", "n1");
    scene.put("a", "n2");
    scene.put("d", "");
    expect(scene.candidates(onNode("n1"))).toEqual(expected);
    // Pods without a node are not indexed.
    expect(scene.candidates(onNode(""))).toEqual(["a", "b", "c", "d"]);
  });
});
