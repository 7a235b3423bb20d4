import { expect, test } from "bun:test";
import { KeyedLock } from "./keyed-lock.ts";

function recorder() {
  const log: string[] = [];
  const gates = new Map<string, () => void>();
  const work = (name: string) => async () => {
    log.push(`${name} starts`);
    await new Promise<void>((resolve) => gates.set(name, resolve));
    log.push(`${name} ends`);
  };
  const end = async (name: string) => {
    gates.get(name)!();
    await Bun.sleep(0);
  };
  return { log, work, end };
}

test("KeyedLock runs one task per key at a time, in order, and releases the lock on failure", async () => {
  const lock = new KeyedLock();
  const { log, work, end } = recorder();
  const failed = lock.run("a", () => Promise.reject(new Error("no")));
  const all = [lock.run("a", work("a1")), lock.run("a", work("a2")), lock.run("b", work("b1"))];
  expect(await failed.catch((error: Error) => error.message)).toBe("no");
  await Bun.sleep(0);
  expect(log).toEqual(["b1 starts", "a1 starts"]);
  await end("a1");
  expect(log.slice(2)).toEqual(["a1 ends", "a2 starts"]);
  await end("a2");
  await end("b1");
  await Promise.all(all);
});
