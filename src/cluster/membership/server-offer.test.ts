import { expect, test } from "bun:test";
import { handleServerListOffer } from "./server-offer.ts";

const server = (address: string, port: number) => ({ name: "", address, port });
const answer = (working: readonly string[]) =>
  handleServerListOffer({
    present: [server("a", 1), server("a", 2), server("b", 1)],
    offered: [server("a", 1), server("c", 3)],
    isWorking: async ({ address, port }) => working.includes(`${address}:${port}`),
  });

test.each([
  ["only a new server works", ["c:3"], "accepted"],
  ["a new server has an old server's address", ["a:1"], "accepted"],
  ["an old server works on another port", ["a:2", "c:3"], "taken"],
  ["only an old server works", ["b:1"], "taken"],
] as const)("if %s (%j), a new server list gets the response %s", async (_title, working, expected) => {
  expect(await answer(working)).toBe(expected);
});

test("a new server list is rejected if its servers are unreachable", async () => {
  await expect(answer([])).rejects.toThrow("the node does not reach a at port 1, c at port 3");
});
