/** Servers that compete for the floating API address, with a shared store and a simulated network segment. */
import { expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { FloatingAddress, type NeighborDevice } from "#node/announcer/index.ts";
import { neighborReplyTo, type NeighborPacket } from "#node/announcer/packets.ts";
import { apiAddressKey, ApiAddressLease } from "#store/cluster/index.ts";
import { createMemoryStorage } from "#store/mvcc/index.ts";

type State = "healthy" | "without power" | "without quorum" | "unheard" | "in another subnet" | "without NAT";

function startServers(states: Record<string, State>) {
  const world = createFakeWorld();
  const storage = createMemoryStorage(world);
  const network = { hasRival: false };
  const inboxes = new Map(Object.keys(states).map((name) => [name, [] as NeighborPacket[]]));
  const accepting = new Set<string>();
  const hasQuorum = (name: string) => states[name] !== "without power" && states[name] !== "without quorum";
  const deviceOf = (name: string): NeighborDevice => ({
    hardwareAddress: new Uint8Array(6).fill(name.charCodeAt(0)),
    listenFor: () => () => undefined,
    send(packet) {
      if (states[name] === "without power" || states[name] === "unheard") return;
      for (const inbox of inboxes.values()) inbox.push(packet);
      if (network.hasRival) inboxes.get(name)!.push(neighborReplyTo(packet, new Uint8Array(6).fill(0xee)));
    },
    receive: () => inboxes.get(name)!.splice(0),
    close: () => undefined,
  });
  const servers = Object.keys(states).map((name) => {
    const lease = new ApiAddressLease(storage);
    const ifQuorum = (request: () => Promise<void>) =>
      hasQuorum(name) ? request() : new Promise<void>(() => undefined);
    storage.watch({ key: apiAddressKey }, { onEvents: () => void ifQuorum(() => lease.refresh()), onClosed() {} });
    return new FloatingAddress({
      world,
      nodeName: name,
      address: "10.0.0.9",
      lease: {
        get holder() {
          return lease.holder;
        },
        refresh: () => ifQuorum(() => lease.refresh()),
        transfer: (from, to) => ifQuorum(() => lease.transfer(from, to)),
      },
      openDevice() {
        if (states[name] === "without NAT") throw new Error("no NAT");
        return states[name] === "in another subnet" ? undefined : deviceOf(name);
      },
      setAccepting: (isAccepting) => (isAccepting ? accepting.add(name) : accepting.delete(name)),
      isServing: async (other) => hasQuorum(other),
    });
  });
  const after = async (ms: number) => {
    await world.advance(ms);
    const problems = servers.flatMap(({ problem }) => problem?.code ?? []);
    return { holders: [...accepting].filter(hasQuorum), problems };
  };
  return { states, network, servers, after };
}

test.each<[State, number]>([
  ["without power", 1_000],
  ["without quorum", 4_000],
])("a server %s loses the floating address within %d simulated ms, and does not take it back", async (state, ms) => {
  const { states, after } = startServers({ a: "healthy", b: "healthy", c: "healthy" });
  expect(await after(6_000)).toEqual({ holders: ["a"], problems: [] });
  states["a"] = state;
  const moved = await after(ms);
  expect(moved).toEqual({ holders: [expect.stringMatching(/b|c/)], problems: [] });
  states["a"] = "healthy";
  expect(await after(6_000)).toEqual(moved);
});

test("a stopping server hands over the floating address while its API still responds", async () => {
  const { servers, after } = startServers({ a: "healthy", b: "healthy" });
  await after(1_000);
  await servers[0]!.stop();
  expect(await after(1_000)).toEqual({ holders: ["b"], problems: [] });
});

test("an address conflict is reported, and the floating address is claimed only once it is free", async () => {
  const { network, after } = startServers({ a: "healthy" });
  network.hasRival = true;
  expect(await after(6_000)).toEqual({ holders: [], problems: ["ApiAddressConflict"] });
  network.hasRival = false;
  expect(await after(6_000)).toEqual({ holders: ["a"], problems: [] });
  network.hasRival = true;
  expect(await after(8_000)).toEqual({ holders: ["a"], problems: ["ApiAddressConflict"] });
});

test.each<[State, State, string[], number]>([
  ["in another subnet", "healthy", ["b"], 0],
  ["in another subnet", "in another subnet", [], 2],
  ["without quorum", "without quorum", [], 0],
  ["without NAT", "healthy", ["b"], 1],
  ["unheard", "healthy", ["a"], 1],
])("with a server %s and a server %s, %j holds the address and %d report it", async (a, b, holders, count) => {
  const problems = Array.from({ length: count }, () => "ApiAddressNotAnnounced" as const);
  expect(await startServers({ a, b }).after(6_000)).toEqual({ holders, problems });
});

test("the flag sets or clears the floating address, and omitting the flag changes nothing", async () => {
  const lease = new ApiAddressLease(createMemoryStorage(createFakeWorld()));
  const startWith = async (node: string, value?: string) => {
    await lease.configure({ node, value, port: 6443 });
    return lease.endpoint?.address;
  };
  expect([await startWith("a", "10.0.0.9"), await startWith("b")]).toEqual(["10.0.0.9", "10.0.0.9"]);
  expect([await startWith("a", "10.0.0.8"), await startWith("a")]).toEqual(["10.0.0.8", undefined]);
  expect([await startWith("a", "10.0.0.9"), await startWith("b", "none")]).toEqual(["10.0.0.9", undefined]);
});
