import { expect, test } from "bun:test";
import { join } from "node:path";
import { systemClock } from "#lib/base/io.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { AgentProcess } from "./agent-process.ts";

const createAgent = (readyWithinMs?: number) =>
  new AgentProcess({ name: "m1", clock: systemClock, logFile: join(testDirectory(), "log"), readyWithinMs });

test("a restart ignores the ready line of the previous start, and appends to the log", async () => {
  const agent = createAgent();
  await agent.start(["sh", "-c", "echo $NODE is ready after 1 ms; exec sleep 600"], { env: { NODE: "m1" } });
  expect([agent.isUp, await agent.stop("SIGKILL"), agent.isUp]).toEqual([true, 137, false]);

  await expect(agent.start(["sh", "-c", "echo broken >&2; exit 3"])).rejects.toThrow("m1 exited with code 3: broken");
  expect(agent.readLog()).toBe("m1 is ready after 1 ms\nbroken\n");
});

test("a start fails if the agent is killed", async () => {
  await expect(createAgent().start(["sh", "-c", "kill -9 $$"])).rejects.toThrow("m1 was killed during startup");
});

test("an agent that is not ready in time can still be stopped", async () => {
  const agent = createAgent(0);
  await expect(agent.start(["sleep", "600"])).rejects.toThrow("m1 was not ready in time");
  expect(await agent.stop("SIGTERM")).toBe(143);
});
