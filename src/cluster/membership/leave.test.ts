import { expect, mock, test } from "bun:test";
import { createClient } from "#api/client/index.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { stubMember } from "#test/support/node-records.ts";
import { leaveCluster, type LeaveStep } from "./leave.ts";

/** Makes member 1 leave. `stepsWithin` advances the clock and returns what has happened since its last call. */
function leave(status: Parameters<typeof stubMember>[0]) {
  const world = createFakeWorld();
  const { member, update } = stubMember({ configuration: { voters: [[1, 2, 3, 4]], learners: [5] }, ...status });
  const steps: string[] = [];
  member.transferLeadership = (id) => steps.push(`transfer to ${id}`) > 0;
  const transport = async (request: Request) => {
    steps.push(((await request.json()) as LeaveStep).step);
    return Response.json({ left: [] });
  };
  const removal = { isNotified: false };
  const options = {
    world,
    client: createClient({ transport, userAgent: "test" }),
    stopKubelet: async () => void steps.push("stop kubelet"),
    replica: { member, isRemoved: () => removal.isNotified },
  };
  void leaveCluster(options, { drainTimeoutMs: 0 }).then(
    () => steps.push("done"),
    () => steps.push("failed"),
  );
  return { world, update, removal, stepsWithin: (ms: number) => world.advance(ms).then(() => steps.splice(0)) };
}

test("a leader first hands over to the most up-to-date active voter, and then waits for its removal", async () => {
  const followers = [2, 3, 4, 5].map((member) => ({ member, match: member, isActive: member !== 4 }));
  const { update, stepsWithin } = leave({ followers });
  expect(await stepsWithin(5_000)).toEqual(["drain", "stop kubelet", "transfer to 3"]);
  update({ leader: 3 });
  expect(await stepsWithin(5_000)).toEqual(["forget"]);
  update({ configuration: { voters: [[2, 3, 4]], learners: [1] } });
  expect(await stepsWithin(5_000)).toEqual([]);
  update({ configuration: { voters: [[2, 3, 4]], learners: [] } });
  expect(await stepsWithin(50)).toEqual(["done"]);
});

test("a follower waits until it is notified of its removal", async () => {
  const { removal, stepsWithin } = leave({ leader: 2 });
  expect(await stepsWithin(5_000)).toEqual(["drain", "stop kubelet", "forget"]);
  removal.isNotified = true;
  expect(await stepsWithin(50)).toEqual(["done"]);
});

test("a learner does not wait", async () => {
  const { stepsWithin } = leave({ leader: 2, configuration: { voters: [[2]], learners: [1] } });
  expect(await stepsWithin(0)).toEqual(["drain", "stop kubelet", "forget", "done"]);
});

test("no wait lasts longer than 15 seconds", async () => {
  const { world, stepsWithin } = leave({ followers: [{ member: 2, match: 1, isActive: true }] });
  await stepsWithin(30_000);
  expect(world.pendingTimers).toBe(0);
});

test("a malformed response to the drain ends the attempt before the kubelet stops", async () => {
  const client = createClient({ transport: async () => Response.json({}), userAgent: "test" });
  const stopKubelet = mock(async () => {});
  const leaving = leaveCluster({ world: createFakeWorld(), client, stopKubelet }, { drainTimeoutMs: 0 });
  await expect(leaving).rejects.toThrow(/the server.*left/s);
  expect(stopKubelet).not.toHaveBeenCalled();
});
