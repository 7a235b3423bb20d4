import { expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import type { ApplyResult, StoreCommand } from "./command.ts";
import { Replica } from "./replica.ts";
import { StorageError } from "./storage.ts";
import { Store } from "./store.ts";

/** A replica with a manually driven log: the test decides when each command is applied or fails. */
async function openReplica() {
  const world = createFakeWorld();
  const log: { command: StoreCommand; resolve: (result: ApplyResult) => void; reject: (error: unknown) => void }[] = [];
  const replica = new Replica(world, new Store(), {
    propose: (command) => new Promise((resolve, reject) => log.push({ command, resolve, reject })),
    confirmRead: () => Promise.resolve(),
  });
  const commit = async (): Promise<void> => {
    await world.settle();
    for (const { command, resolve } of log.splice(0)) resolve(replica.apply([command])[0]!);
    await world.settle();
  };
  const granted = replica.leaseGrant({ id: 7, ttlSeconds: 2 });
  await commit();
  await granted;
  return { world, log, replica, commit };
}

test("a lease is not kept alive while it is being revoked", async () => {
  const { world, log, replica, commit } = await openReplica();
  await world.advance(2_000);
  expect(log.map(({ command }) => command.type)).toEqual(["leaseRevoke"]);
  const answer = replica.leaseKeepAlive(7).catch((error: unknown) => error);
  await commit();
  expect(await answer).toMatchObject({ type: "LeaseNotFound" });
});

test("a lease stays alive if its revocation is rejected", async () => {
  const { world, log, replica } = await openReplica();
  await world.advance(2_000);
  const answer = replica.leaseKeepAlive(7);
  log[0]!.reject(new StorageError("NoSpace", ""));
  expect(await answer).toEqual({ ttlSeconds: 2 });
});

test("a lease whose revocation has an unknown outcome is renewed only by the next leader", async () => {
  const { world, log, replica } = await openReplica();
  await world.advance(2_000);
  log[0]!.reject(new StorageError("OutcomeUnknown", ""));
  await world.settle();
  expect(await replica.leaseKeepAlive(7).catch((error: unknown) => error)).toMatchObject({ type: "OutcomeUnknown" });
  replica.setPrimary(false);
  replica.setPrimary(true);
  expect(await replica.leaseKeepAlive(7)).toEqual({ ttlSeconds: 2 });
});
