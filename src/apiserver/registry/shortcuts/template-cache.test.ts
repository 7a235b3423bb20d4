import { expect, test } from "bun:test";
import { TemplateCache } from "./template-cache.ts";
import { decodeStoredObject } from "../stored.ts";

const path = "/api/v1/namespaces/default/pods";
const by = { user: { username: "u", groups: [] }, manager: "m" };
const random = { float: () => 0.5, bytes: (length: number) => new Uint8Array(length), uuid: () => "uid" };
const pod = (name: string, more: object = {}) => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name, namespace: "default" },
  spec: { containers: [{ name: "main" }], ...more },
});

test("a cached template is reused across object names until admission inputs change", () => {
  let changes = 0;
  const cache = new TemplateCache(random, () => changes);
  const isKnown = (sent: ReturnType<typeof pod>, creator = by, where = path) =>
    cache.copy(cache.keyOf(where, sent, creator), sent.metadata, 0) !== undefined;
  expect(isKnown(pod("a"))).toBe(false);
  cache.keep(cache.keyOf(path, pod("a"), by), pod("a"));
  expect(isKnown(pod("b"))).toBe(true);
  expect(isKnown(pod("b.c"))).toBe(false);
  expect(isKnown(pod(""))).toBe(false);
  expect(isKnown(pod("b", { hostNetwork: true }))).toBe(false);
  expect(isKnown(pod("b"), { ...by, manager: "other" })).toBe(false);
  expect(isKnown(pod("b"), by, "/api/v1/namespaces/other/pods")).toBe(false);
  changes += 1;
  expect(isKnown(pod("b"))).toBe(false);
});

test("a copy of a cached template has its own name, UID and creationTimestamp, both decoded and encoded", () => {
  const cache = new TemplateCache(random, () => 0);
  const key = cache.keyOf(path, pod("a"), by);
  const entry = { manager: "m", operation: "Update", time: "2026-01-01T00:00:00Z", fieldsV1: {} };
  const { metadata } = pod("a");
  const first = { ...pod("a"), metadata: { ...metadata, uid: "1", resourceVersion: "5", managedFields: [entry] } };
  cache.keep(key, first);
  const { object, value } = cache.copy(key, { name: "b" }, Date.UTC(2026, 1, 2))!;
  const time = "2026-02-02T00:00:00Z";
  const own = { name: "b", uid: "uid", creationTimestamp: time, managedFields: [{ ...entry, time }] };
  expect(object).toEqual({ ...pod("b"), metadata: { ...metadata, ...own } });
  const read = decodeStoredObject({ value, revision: 7 });
  expect(read).toEqual({ ...object, metadata: { ...object.metadata, resourceVersion: "7" } });
});
