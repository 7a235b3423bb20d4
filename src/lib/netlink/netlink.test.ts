/** Tests rtnetlink and nf_tables against the kernel, in a private namespace. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { TestNamespace } from "#test/netns/netns.ts";
import {
  deleteConntrackEntries,
  isErrno,
  NetlinkError,
  nft,
  NftBatch,
  NftSocket,
  readSysctl,
  RouteSocket,
  RTPROT_KUBUN,
  writeSysctl,
} from "./index.ts";
import { cannotRun, noRoot } from "#test/support/skip.ts";

function errorOf(body: () => unknown): Error {
  try {
    body();
  } catch (error) {
    return error as Error;
  }
  throw new Error("did not throw");
}

describe.skipIf(cannotRun(noRoot))("kernel", () => {
  let here: TestNamespace;
  let route: RouteSocket;
  let tables: NftSocket;

  beforeAll(() => {
    here = new TestNamespace().loopbackUp();
    route = here.run(() => new RouteSocket());
    tables = here.run(() => new NftSocket());
  });

  afterAll(() => {
    route[Symbol.dispose]();
    tables[Symbol.dispose]();
    here[Symbol.dispose]();
  });

  test("creates a veth pair across namespaces, changes links, and deletes them by group", () => {
    using there = new TestNamespace();
    using other = there.run(() => new RouteSocket());
    const mac = Uint8Array.of(2, 0, 0, 0, 0, 1);
    const peer = { name: "eth0", mac: Uint8Array.of(2, 0, 0, 0, 0, 2), netnsFd: there.fd };
    const add = (name: string) => route.addVeth({ name, mac, mtu: 1400, peer });
    add("veth-a");
    const link = route.link("veth-a");
    const far = other.link("eth0");
    expect(link).toMatchObject({ up: false, mtu: 1400, address: mac, peerIndex: far?.index });
    expect(errorOf(() => add("veth-a"))).toMatchObject({ name: "NetlinkError", code: "EEXIST" });
    route.setLink(link?.index ?? 0, { name: "veth-b", mtu: 1300 });
    route.setUp(link?.index ?? 0);
    other.setUp(far?.index ?? 0);
    expect(other.link("eth0")).toMatchObject({ up: true, running: true });
    expect(route.link("veth-b")).toMatchObject({ mtu: 1300, up: true, running: true });
    expect(route.link("veth-a")).toBeUndefined();
    route.setDown(link?.index ?? 0);
    expect(route.link("veth-b")?.up).toBe(false);
    route.setLink(link?.index ?? 0, { group: 0x4b554255 });
    expect(route.deleteLinkGroup(0x4b554255)).toBe(true);
    expect(route.deleteLinkGroup(0x4b554255)).toBe(false);
    expect(route.links().map((each) => each.name)).toEqual(["lo"]);
    expect(route.deleteLink(9999)).toBe(false);
  });

  test("a link can be moved to another namespace", () => {
    using there = new TestNamespace();
    using other = there.run(() => new RouteSocket());
    const peer = { name: "end-b", mac: Uint8Array.of(2, 0, 0, 0, 0, 2), netnsFd: here.fd };
    route.addVeth({ name: "end-a", mac: Uint8Array.of(2, 0, 0, 0, 0, 1), mtu: 1500, peer });
    route.setLink(route.link("end-a")?.index ?? 0, { netnsFd: there.fd });
    expect(other.links().map((each) => each.name)).toEqual(["lo", "end-a"]);
    expect(other.deleteLink(other.link("end-a")?.index ?? 0)).toBe(true);
    expect(route.link("end-b")).toBeUndefined();
  });

  test("configures addresses and routes", () => {
    const interfaceIndex = route.link("lo")?.index ?? 0;
    expect(route.addAddress({ interfaceIndex, address: "10.9.0.1/32" })).toBe(true);
    expect(route.addAddress({ interfaceIndex, address: "10.9.0.1/32" })).toBe(false);
    expect(route.addAddress({ interfaceIndex, address: "10.9.0.2/32", scope: "host" })).toBe(true);
    const addresses = route.addresses("IPv4").map((each): [string, number] => [each.address, each.scope]);
    expect(new Map(addresses)).toEqual(
      new Map([
        ["127.0.0.1/8", 254],
        ["10.9.0.1/32", 0],
        ["10.9.0.2/32", 254],
      ]),
    );
    const wanted = { destination: "10.8.0.0/16", interfaceIndex, preferredSource: "10.9.0.1" };
    route.setRoute(wanted);
    route.setRoute(wanted);
    expect(route.routes("IPv4")).toEqual([{ ...wanted, protocol: RTPROT_KUBUN }]);
    expect(route.deleteRoute({ destination: "10.8.0.0/16" })).toBe(true);
    expect(route.deleteRoute({ destination: "10.8.0.0/16" })).toBe(false);
    route.setRoute({ destination: "10.7.0.0/16", interfaceIndex, type: "local" });
    using listener = here.listen("10.7.1.2", 80);
    expect(listener.port).toBe(80);
    expect(route.deleteRoute({ destination: "10.7.0.0/16", interfaceIndex, type: "local" })).toBe(true);
    expect(route.deleteAddress({ interfaceIndex, address: "10.9.0.1/32" })).toBe(true);
    expect(route.deleteAddress({ interfaceIndex, address: "10.9.0.1/32" })).toBe(false);
    route.deleteAddress({ interfaceIndex, address: "10.9.0.2/32" });
    const unreachable = errorOf(() => route.setRoute({ destination: "10.6.0.0/16", gateway: "192.0.2.1" }));
    expect(unreachable.message).toContain("add route 10.6.0.0/16: ENETUNREACH (Nexthop has invalid gateway");
  });

  test("a route dump can span several datagrams", () => {
    const interfaceIndex = route.link("lo")?.index ?? 0;
    const destinations = Array.from({ length: 2000 }, (_, index) => `10.8.${index >> 8}.${index & 255}/32`);
    for (const destination of destinations) route.setRoute({ destination, interfaceIndex });
    expect(route.routes("IPv4").map((each) => each.destination)).toEqual(destinations);
    for (const destination of destinations) route.deleteRoute({ destination, interfaceIndex });
    expect(route.routes("IPv4")).toEqual([]);
  });

  test("a batch is atomic, and its error identifies the failed operation", () => {
    const before = tables.generation();
    const error = errorOf(() =>
      tables.commit(
        new NftBatch()
          .addTable("t")
          .addChain("t", "c")
          .addRule("t", "c", [nft.verdict({ type: "goto", chain: "nowhere" })]),
      ),
    );
    expect(error).toBeInstanceOf(NetlinkError);
    expect(error.message).toBe("nf_tables: add rule to t/c: ENOENT");
    expect(isErrno(error, "ENOENT")).toBe(true);
    expect(tables.tables()).toEqual([]);
    expect(tables.generation()).toBe(before);
    // The socket is still usable.
    tables.commit(new NftBatch().addTable("t"));
    expect(tables.generation()).toBe(before + 1);
    tables.commit(new NftBatch().deleteTable("t"));
    expect(errorOf(() => tables.commit(new NftBatch().deleteTable("t"))).message).toContain("delete table t: ENOENT");
  });

  test("sets, maps and rules round-trip", () => {
    const key = Uint8Array.of(10, 43, 0, 1, 6, 0, 0, 0, 0, 80, 0, 0);
    const data = Uint8Array.of(10, 42, 0, 5, 31, 144, 0, 0);
    tables.commit(
      new NftBatch()
        .addTable("t")
        .addChain("t", "c", { type: "filter", hook: "forward", priority: 5 })
        .addSet("t", "m", { key: ["address", "protocol", "port"], data: ["address", "port"] })
        .addElements("t", "m", [{ key, data }])
        .addRule("t", "c", [nft.counter(), nft.verdict({ type: "accept" })], { comment: "last" }),
    );
    const before = tables.rules("t", "c")[0]?.handle;
    tables.commit(new NftBatch().addRule("t", "c", [nft.counter()], { comment: "first", before }));
    expect(tables.elements("t", "m")).toEqual([{ key, data }]);
    expect(tables.chains()).toMatchObject([{ table: "t", name: "c", hook: 2, policy: "accept" }]);
    const rules = tables.rules("t", "c");
    expect(rules.map((each) => each.comment)).toEqual(["first", "last"]);
    tables.commit(new NftBatch().deleteRule("t", "c", rules[0]?.handle ?? 0n).deleteElements("t", "m", [{ key }]));
    expect(tables.rules("t", "c").map((each) => each.comment)).toEqual(["last"]);
    expect(tables.elements("t", "m")).toEqual([]);
    const handle = tables.table("t")?.handle;
    tables.commit(new NftBatch().addTable("t").deleteTable("t").addTable("t"));
    expect(tables.table("t")?.handle).not.toBe(handle);
    expect(tables.chains()).toEqual([]);
    expect([tables.rules("t", "c"), tables.elements("t", "m"), tables.table("u")]).toEqual([[], [], undefined]);
    tables.commit(new NftBatch().deleteTable("t"));
  });

  test("a large batch that fails halfway still reports the first failure", () => {
    const elements = Array.from({ length: 20_000 }, (_, index) => ({ key: nft.hostU32(index) }));
    const batch = new NftBatch()
      .addTable("t")
      .addSet("t", "s", { key: ["number"] })
      .addElements("t", "s", elements);
    for (let index = 0; index < 5000; index++) batch.deleteChain("t", `missing-${index}`);
    expect(errorOf(() => tables.commit(batch)).message).toBe("nf_tables: delete chain t/missing-0: ENOENT");
    expect(tables.tables()).toEqual([]);
  });

  test("conntrack entries can be deleted individually", () => {
    here.run(() => {
      // Connection tracking starts with the first rule that needs it.
      tables.commit(
        new NftBatch()
          .addTable("t")
          .addChain("t", "c", { type: "filter", hook: "output", priority: 0 })
          .addRule("t", "c", [...nft.connectionIs("state", nft.ctState.new, 8), nft.counter()]),
      );
      using server = here.udp("127.0.0.1");
      using one = here.udp("127.0.0.1");
      using two = here.udp("127.0.0.1");
      for (const each of [one, two]) each.send("x", { address: "127.0.0.1", port: server.port });
      expect(deleteConntrackEntries("IPv4", ({ original }) => original.sourcePort === one.port)).toBe(1);
      const left: number[] = [];
      deleteConntrackEntries("IPv4", ({ original }) => {
        left.push(original.sourcePort);
        return false;
      });
      expect(left).toEqual([two.port]);
      tables.commit(new NftBatch().deleteTable("t"));
    });
  });

  test("sysctls apply to the calling thread's namespace", () => {
    here.run(() => {
      expect(readSysctl("net/ipv4/conf/lo/route_localnet")).toBe("0");
      writeSysctl("net/ipv4/conf/lo/route_localnet", "1");
      expect(readSysctl("net/ipv4/conf/lo/route_localnet")).toBe("1");
    });
    using there = new TestNamespace();
    expect(there.run(() => readSysctl("net/ipv4/conf/lo/route_localnet"))).toBe("0");
    expect(readSysctl("net/ipv4/no_such_setting")).toBeUndefined();
  });
});
