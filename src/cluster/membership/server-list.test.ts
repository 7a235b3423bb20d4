import { expect, mock, test } from "bun:test";
import { createClient } from "#api/client/index.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import type { ServerList } from "#store/cluster/index.ts";
import { statusResponse } from "#test/support/status-response.ts";
import { promotionFormat } from "./formats.ts";
import { ServerListWatcher } from "./server-list.ts";

const servers = ["m1", "w1"].map((name) => ({ name, address: name, port: 6443 }));
const promotion = { clusterId: "c", memberId: 7, files: {} };
const list = (fields: Partial<ServerList> = {}) =>
  Response.json({ servers, role: "worker", clusterId: "c", ...fields });
const unauthorized = () => statusResponse(401, "Unauthorized");

function follow() {
  const world = createFakeWorld();
  const callbacks = {
    formats: () => undefined,
    onClusterFormat: mock(),
    onServers: mock(),
    onUpgrade: mock(),
    onRotationNotice: mock(),
    onPromoted: mock(),
  };
  let respond: () => Response;
  const transport = async ({ method }: Request) =>
    method === "POST" ? new Response(promotionFormat.pack(promotion)) : respond();
  const client = createClient({ transport, userAgent: "test" });
  const follower = new ServerListWatcher({ world, client, nodeName: "w1", periodMs: 1_000, ...callbacks });
  const poll = (response: () => Response) => {
    respond = response;
    return world.advance(1_000);
  };
  return { world, follower, poll, ...callbacks };
}

test("a worker is notified of the other servers, an upgrade, and its promotion", async () => {
  const { world, poll, onServers, onUpgrade, onPromoted } = follow();
  await poll(list);
  expect(onServers.mock.calls).toEqual([[[servers[0]], "c"]]);
  await poll(() => list({ isUpgrading: true }));
  expect(onPromoted).not.toHaveBeenCalled();
  await poll(() => list({ role: "server" }));
  expect(onUpgrade).toHaveBeenCalledTimes(1);
  expect(onPromoted.mock.calls).toEqual([[promotion]]);
  expect(world.logs).toMatchObject([{ message: "promoted to server" }]);
  expect(world.pendingTimers).toBe(0);
});

test("a worker reports a problem while the servers reject it, and logs each removal once", async () => {
  const { world, poll, follower } = follow();
  const problems = [];
  for (const response of [() => statusResponse(500, "InternalError"), unauthorized, unauthorized, list, unauthorized]) {
    await poll(response);
    problems.push(follower.problem?.code);
  }
  expect(problems).toEqual([undefined, "NodeRemoved", "NodeRemoved", undefined, "NodeRemoved"]);
  const removal = () => ({ level: "error", message: expect.stringContaining("does not know this node any more") });
  expect(world.logs).toMatchObject([
    { message: "failed to refresh the server list", fields: { error: expect.any(Error) } },
    removal(),
    removal(),
  ]);
});

test.each([
  ["list", list],
  ["rejection", unauthorized],
])("a %s that arrives after shutdown is ignored", async (_title, response) => {
  const { poll, follower, onServers } = follow();
  await poll(() => {
    follower.stop();
    return response();
  });
  expect([onServers.mock.calls, follower.problem]).toEqual([[], undefined]);
});
