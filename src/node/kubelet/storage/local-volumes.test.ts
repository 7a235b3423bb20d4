import { expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import type { KubeletEvents } from "../events.ts";
import { createMemoryHost } from "../memory-host.ts";
import { LocalVolumes } from "./local-volumes.ts";

const source = { from: { kind: "localVolumes", handle: "data" }, sizeBytes: 0 } as const;

function start() {
  const world = createFakeWorld({ startMs: 0 });
  const host = createMemoryHost();
  const running = new Map<string, PromiseWithResolvers<void>>();
  host.storage.copyLocal = ({ to }, signal) => {
    const copy = Promise.withResolvers<void>();
    running.set(to.split("/").at(-1)!, copy);
    signal.addEventListener("abort", () => copy.reject(new Error("aborted")));
    return copy.promise;
  };
  const volumes = new LocalVolumes({ world, host, events: {} as KubeletEvents, directory: "/kubelet" });
  const ask = async (handle: string) => {
    const answer = volumes.copy("localSnapshots", handle, source);
    await Promise.allSettled([answer, world.advance(5_000)]);
    return answer;
  };
  return { volumes, running, ask };
}

test("two copies run at once, and a deletion ends a copy whether it runs or waits", async () => {
  const { volumes, running, ask } = start();
  for (const handle of ["a", "b", "c", "d", "a"]) expect(await ask(handle)).toBe(false);
  expect([...running.keys()]).toEqual(["a", "b"]);
  for (const handle of ["c", "b"]) await volumes.remove("localSnapshots", handle);
  running.get("a")!.resolve();
  expect(await ask("a")).toBe(true);
  expect([...running.keys()]).toEqual(["a", "b", "d"]);
});

test("a copy that has failed is begun again", async () => {
  const { running, ask } = start();
  await ask("a");
  running.get("a")!.reject(new Error("no space"));
  await expect(ask("a")).rejects.toThrow("no space");
  expect(await ask("a")).toBe(false);
});

test.each(["..", "../pods", "a/b", ".a.partial", ""])("%p is no handle", async (handle) => {
  await expect(start().volumes.remove("localVolumes", handle)).rejects.toThrow("is no name of a local volume");
});
