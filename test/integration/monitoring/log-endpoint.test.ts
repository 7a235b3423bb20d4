/** The API server's side of a log search, with nodes that fail or lie. */
import { expect, test } from "bun:test";
import { endOfNodeLogs, logHistoryPath, type LogHistoryQuery, logTimeOf } from "#features/monitoring/api/index.ts";
import { monitoringApi } from "#features/monitoring/apiserver/index.ts";
import type { MountedApiContext } from "#apiserver/index.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { summarize } from "./log-fixtures.ts";

const line = (ms: number, fields: object = {}) =>
  `${JSON.stringify({ type: "line", time: logTimeOf(ms), object: "Pod/a", pod: "a", container: "a", restartCount: 0, stream: "stdout", text: `${ms}`, ...fields })}\n`;

/** `responses` has the body that each node sends. */
async function search(
  responses: Record<string, string | ReadableStream | Response>,
  query: Partial<LogHistoryQuery> = {},
) {
  const world = createFakeWorld();
  const status = { conditions: [{ type: "Ready", status: "True" }] };
  const context = {
    world,
    storage: { range: async () => ({ kvs: [] }) },
    objects: {
      get: () => ({ metadata: { uid: "1" } }),
      list: () => Object.keys(responses).map((name) => ({ metadata: { name }, status })),
    },
    requestKubelet: async (node: string) =>
      responses[node] instanceof Response ? responses[node] : new Response(responses[node]),
  } as unknown as MountedApiContext;
  const text = (
    await monitoringApi.serve(new Request(`https://api${logHistoryPath({ namespace: "shop", ...query })}`), context)
  ).text();
  while (Bun.peek.status(text) === "pending") {
    await new Promise(setImmediate);
    await world.advance(100);
  }
  return text;
}

test("merges the nodes' records by time, and takes the last lines of all nodes", async () => {
  const nodes = { a: line(1) + line(4) + endOfNodeLogs, b: `\n${line(2)}${line(3)}${endOfNodeLogs}`, c: "" };
  expect(summarize(await search(nodes))).toEqual(["c: its response broke off", "1", "2", "3", "4"]);
  expect(summarize(await search(nodes, { tailLines: 2 }))).toEqual(["c: its response broke off", "3", "4"]);
});

test("a node cannot attribute log lines to another node, or add fields", async () => {
  const response = await search({ a: line(1, { node: "b", extra: true }) + endOfNodeLogs });
  expect(JSON.parse(response)).toEqual(JSON.parse(line(1, { node: "a" })));
});

test.each([
  ["broke off", line(1)],
  ["is not valid", line(1, { time: "2026-13-45T00:00:00.000000000Z" })],
  ["is not valid", "null\n"],
  ["a line has more than", "x".repeat(3e6)],
  ["upgrade it", new Response("404 page not found\n", { status: 404 })],
  ["does not respond", new ReadableStream()],
])("a bad node is named, and hides no other node's logs: %s", async (reason, bad) => {
  const found = summarize(await search({ bad, good: line(2) + endOfNodeLogs }));
  expect(found.slice(-2)).toEqual([expect.stringMatching(`^bad: .*${reason}`), "2"]);
});

test.each([{ grep: "(" }, { tailLines: 1e6 }, { namespace: "" }])("rejects the query %j", async (query) => {
  await expect(search({}, query)).rejects.toMatchObject({ status: { code: 400 } });
});

test("limits the open searches of a namespace", async () => {
  const results = await Promise.allSettled(Array.from({ length: 9 }, () => search({ slow: new ReadableStream() })));
  expect(results.filter(({ status }) => status === "rejected")).toMatchObject([{ reason: { status: { code: 429 } } }]);
  expect(await search({})).toBe("");
});
