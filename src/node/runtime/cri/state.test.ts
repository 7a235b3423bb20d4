import { expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { containerStates, cri } from "./api.ts";
import type { CriConnection } from "./connection.ts";
import { CriState } from "./state.ts";

/** A runtime with one container, which the state has seen running and which was killed then. */
async function killedContainer() {
  const world = createFakeWorld();
  const status = {
    id: "c",
    state: containerStates.indexOf("running"),
    exitCode: 0,
    reason: "",
    labels: [],
    annotations: [],
  };
  const answers = new Map<unknown, unknown>([
    [cri.listContainers, { containers: [status] }],
    [cri.listSandboxes, { items: [] }],
    [cri.containerStatus, { status, info: [] }],
  ]);
  const connection = {
    call: async (method: unknown) => structuredClone(answers.get(method)),
  } as unknown as CriConnection;
  const nothing = async () => undefined;
  const state = new CriState({ world, connection, owner: "me", onReady: nothing, onGone: nothing });
  await state.refresh();
  Object.assign(status, { state: containerStates.indexOf("exited"), exitCode: 137, reason: "Error" });
  return { world, status, state };
}

test.each(["OOMKilled", "Error"])("a killed container reports its delayed termination reason: %s", async (reason) => {
  const { world, status, state } = await killedContainer();
  void state.refresh();
  await world.settle();
  await world.advance(200);
  expect(state.container("c").status.state).toBe("running");
  status.reason = reason;
  await world.advance(1_000);
  expect(state.container("c").status).toMatchObject({ state: "exited", reason });
});

test("a stopped container's exit is reported immediately", async () => {
  const { state } = await killedContainer();
  state.expectExit("c");
  await state.refresh();
  expect(state.container("c").status.state).toBe("exited");
});
