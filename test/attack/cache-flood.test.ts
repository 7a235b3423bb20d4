/** A client without credentials chooses the keys of the authorizer's caches: the namespace, the resource and the path. */
import { heapStats } from "bun:jsc";
import { expect, test } from "bun:test";
import { startServer } from "../integration/apiserver/harness.ts";

const letters = "x".repeat(50_000);
/** Their paths total 90 MB. */
const requests = 1_800;

const floods: readonly [string, (index: number) => string][] = [
  ["resources", (index) => `/api/v1/namespaces/n${index % 3}/r${index}${letters}`],
  ["namespaces", (index) => `/api/v1/namespaces/n${index}${letters}/pods`],
  ["paths", (index) => `/p${index}${letters}`],
];

function heapBytes(): number {
  Bun.gc(true);
  return heapStats().heapSize;
}

test.each(floods)("rejected requests with long %s do not exhaust memory", async (_, pathOf) => {
  await using api = await startServer();
  const before = heapBytes();
  for (let index = 0; index < requests; index++) {
    expect((await api.call("GET", pathOf(index), undefined, { user: null })).code).toBe(403);
  }
  expect(heapBytes() - before).toBeLessThan(25e6);
});
