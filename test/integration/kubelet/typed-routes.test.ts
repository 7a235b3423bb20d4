/** Both ends of the kubelet's route table. The URLs are spelled out, because nodes of other versions depend on them. */
import { expect, test } from "bun:test";
import { Hono } from "hono";
import { createClient, type Transport } from "#api/client/index.ts";
import { callKubelet, type KubeletRoute, kubeletRoutes, streamFromKubelet } from "#api/kubelet/index.ts";
import { nodeMetricsRoute } from "#features/monitoring/api/kubelet-routes.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { handleRoute } from "#node/kubelet/server/router.ts";

type Route = KubeletRoute<object, unknown>;

const { acceptPath, allowVolumeReader, copyDirectory, receiveVolume, removeDirectory } = kubeletRoutes;
const prefix = "/api/v1/nodes/m1/proxy";
const callerOf = (transport: Transport) => ({
  world: createFakeWorld(),
  client: createClient({ transport, userAgent: "test" }),
});

async function roundTrip(route: Route, sent: object, answer: unknown) {
  const seen = { line: "", input: {} };
  const handle = async (input: object) => {
    seen.input = input;
    return answer;
  };
  const app = new Hono().on(route.method, prefix + route.path, ({ req }) => handleRoute(route, handle, req));
  app.onError(({ message }) => new Response(message, { status: 400 }));
  const caller = callerOf(async (request) => {
    seen.line = `${request.method} ${request.url.split(prefix)[1]}`;
    return app.fetch(request);
  });
  const output = await callKubelet(caller, "m1", route, sent);
  return { ...seen, output };
}

const transfer = { name: "b", node: "m2", address: "::1", port: 1, directory: "a", sizeBytes: 2 };
const transferLine = "PUT /localVolumes/b/transfer?node=m2&address=%3A%3A1&port=1&directory=a&sizeBytes=2";
const copy = { name: "b", kind: "localVolumes", handle: "a", sizeBytes: 0, used: "true" };
const range = { sinceMs: 60_000, untilMs: 120_000, stepMs: 60_000 };
const rangeLine = "GET /stats/measurements?sinceMs=60000&untilMs=120000&stepMs=60000";

test.each<[string, Route, object, unknown]>([
  [`${transferLine}&pass=1`, receiveVolume, { ...transfer, pass: 1 }, false],
  [`${transferLine}&pass=last`, receiveVolume, { ...transfer, pass: "last" }, true],
  [
    "PUT /localSnapshots/b?kind=localVolumes&handle=a&sizeBytes=0&used=true",
    copyDirectory("localSnapshots"),
    copy,
    true,
  ],
  ["DELETE /localVolumes/..%2Fa", removeDirectory("localVolumes"), { name: "../a" }, true],
  ["PUT /acceptedPaths?path=%2Fa+b%2Bc", acceptPath, { path: "/a b+c" }, ["accepted"]],
  [rangeLine, nodeMetricsRoute, range, []],
  [`${rangeLine}&objects=a`, nodeMetricsRoute, { ...range, objects: ["a"] }, []],
  [`${rangeLine}&objects=a&objects=b`, nodeMetricsRoute, { ...range, objects: ["a", "b"] }, []],
])("%s carries its input and its output", async (line, route, input, output) => {
  expect(await roundTrip(route, input, output)).toEqual({ line, input, output });
});

test.each<[string, Route, object]>([
  ["path: must be absolute", acceptPath, { path: "a" }],
  ["pass: Invalid", receiveVolume, { ...transfer, pass: "next" }],
  ["stepMs: Invalid", nodeMetricsRoute, { ...range, stepMs: 0 }],
  ["the range is too long", nodeMetricsRoute, { ...range, untilMs: 6e12 }],
])("the kubelet rejects input with the error: %s", async (message, route, input) => {
  await expect(roundTrip(route, input, [])).rejects.toThrow(message);
});

const endless = () => new ReadableStream({ pull: (controller) => controller.enqueue(new Uint8Array(65_536)) });

test.each<[string, () => Response | Promise<Response>, string]>([
  ["is malformed", () => Response.json({}), "isInUse is missing"],
  ["is endless", () => new Response(endless()), "longer than 1048576 bytes"],
  ["is an endless error", () => new Response(endless(), { status: 500 }), "longer than"],
  ["stalls", () => new Response(new ReadableStream()), "no response from m1 for 60 s"],
  ["never begins", () => Promise.withResolvers<Response>().promise, "no response from m1 for 60 s"],
])("a call fails if the response %s", async (_, respond, message) => {
  const caller = callerOf(async () => respond());
  const outcome = callKubelet(caller, "m1", allowVolumeReader, { name: "a", node: "m2" }).catch(String);
  if (message.startsWith("no response")) await caller.world.advance(60_000);
  expect(await outcome).toContain(message);
});

test("a stream that shows progress outlasts the route's timeout", async () => {
  const caller = callerOf(async () => new Response());
  const call = { nodeName: "m1", route: acceptPath, input: { path: "/" } };
  const result = await streamFromKubelet(caller, call, async (_, restartTimeout) => {
    await caller.world.advance(acceptPath.timeoutMs - 1);
    restartTimeout();
    await caller.world.advance(acceptPath.timeoutMs - 1);
    return "complete";
  });
  expect(result).toBe("complete");
});
