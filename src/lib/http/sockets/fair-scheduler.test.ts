import { expect, test } from "bun:test";
import { fairScheduler, unauthenticatedClient } from "./fair-scheduler.ts";

const nextTurn = () => new Promise((resolve) => setImmediate(resolve));

test("unauthenticated clients share one time budget round-robin, and do not starve authenticated clients", async () => {
  await nextTurn();
  const clients = Array.from({ length: 10 }, (_, index) => unauthenticatedClient(`192.0.2.${index}`));
  const served: string[] = [];
  // Each task uses up the shared budget.
  for (const client of [...clients, ...clients]) fairScheduler.run(client, () => served.push(client), 4);
  expect(served).toEqual([clients[0]!]);
  expect(fairScheduler.hasTime("192.0.2.1")).toBe(true);
  while (served.length < 2 * clients.length) await nextTurn();
  expect(new Set(served.slice(1, 11))).toEqual(new Set(clients));
});

test("clients are served in FIFO order across several event loop turns", async () => {
  await nextTurn();
  const clients = Array.from({ length: 100 }, (_, index) => `192.0.2.${index}`);
  const served: string[] = [];
  for (const client of clients) fairScheduler.run(client, () => served.push(client), 1);
  expect(served.length).toBeLessThanOrEqual(10);
  while (served.length < clients.length) await nextTurn();
  expect(served).toEqual(clients);
});

test("authentications raise the unauthenticated budget for one turn, up to a limit", async () => {
  async function handshakesAfter(authentications: number): Promise<number> {
    for (let index = 0; index < authentications; index++) fairScheduler.creditAuthentication();
    await nextTurn();
    for (let count = 0; ; count++) {
      const client = unauthenticatedClient(`192.0.2.${count}`);
      if (!fairScheduler.hasTime(client)) return count;
      fairScheduler.chargeMs(client, 1);
    }
  }
  expect([await handshakesAfter(2), await handshakesAfter(1_000), await handshakesAfter(0)]).toEqual([9, 23, 3]);
  await nextTurn();
});
