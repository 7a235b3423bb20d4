import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { planForwarding } from "./forwarding.ts";
import { keyPairOf, withoutDuplicateKeys } from "./keys.ts";
import { type MeshMember, type NetworkRecord, parseNetworkRecord } from "./member.ts";
import { isEncrypted, planPaths } from "./plan.ts";
import { neighborsInRing, planProbeTargets } from "./targets.ts";

const seed = Buffer.alloc(32, 7).toString("base64");
const { key, proof } = keyPairOf(seed, "n1");
const kernel = { key, proof, inKernel: true };
const program = { key, proof, inKernel: false };

const member = (
  number: number,
  record: Partial<NetworkRecord> | undefined,
  more: Partial<MeshMember> = {},
): MeshMember => ({
  name: `n${number}`,
  isServer: false,
  isRemote: false,
  isReady: true,
  podCidrs: [`10.${64 + (number >> 8)}.${number & 255}.0/24`],
  addresses: [`172.16.${number >> 8}.${number & 255}`],
  publicAddresses: [],
  serverAddresses: {},
  sites: ["here"],
  record: record && {
    mode: "auto",
    segment: "172.16.0.0/16",
    mtu: 1500,
    probeKey: key,
    routes: {},
    tunnels: {},
    ...record,
  },
  ...more,
});

const inputOf = (self: MeshMember, all: readonly MeshMember[]) => ({
  self,
  peers: all.filter((each) => each !== self),
  mustEncrypt: self.record?.mode === "wireguard",
  isOnLink: () => true,
});

const pathOf = (from: MeshMember, to: MeshMember, all = [from, to]) =>
  planPaths(inputOf(from, all)).find(({ peer }) => peer === to)!;

test.each<[string, Partial<NetworkRecord>, Partial<NetworkRecord> | undefined, string]>([
  ["no probe has passed", {}, {}, "vxlan"],
  ["both kernels have WireGuard", { wireguard: kernel }, { wireguard: kernel }, "wireguard"],
  ["one node has only userspace WireGuard", { wireguard: kernel }, { wireguard: program }, "vxlan"],
  [
    "userspace WireGuard is needed",
    { wireguard: kernel, mode: "wireguard" },
    { wireguard: program, mode: "vxlan" },
    "wireguard",
  ],
  ["a probe has passed", { routes: { n2: 1500 }, wireguard: kernel }, { wireguard: kernel }, "routes"],
  ["the other agent is down", { routes: { n2: 0 } }, { routes: { n1: 1500 } }, "routes"],
  ["the probes of both fail", { routes: { n2: 0, n3: 1500 } }, { routes: { n1: 0, n3: 1500 } }, "vxlan"],
  ["both have proven their segment", { routes: { n3: 1500 } }, { routes: { n4: 1500 } }, "routes"],
  ["they have proven different segments", { routes: { n3: 1500 } }, { routes: { n4: 1500 }, segment: "x" }, "vxlan"],
  ["one node requests VXLAN", { routes: { n2: 1500 }, mode: "routes" }, { mode: "vxlan" }, "vxlan"],
  ["one node requests routes", { mode: "routes" }, {}, "routes"],
  ["one node requests routes, and the other is on another segment", { mode: "routes" }, { segment: "x" }, "vxlan"],
  ["encryption is impossible", { mode: "wireguard", wireguard: kernel, routes: { n2: 1500 } }, {}, "blocked"],
  ["the other has published no key", { mode: "wireguard", wireguard: kernel }, undefined, "blocked"],
])("selects the encapsulation when %s", (_, first, second, encapsulation) => {
  expect<string>(pathOf(member(1, first), member(2, second)).hops[0].encapsulation).toBe(encapsulation);
});

test("two nodes have no network path until both have published their network records", () => {
  const pair = [member(1, {}), member(2, undefined)];
  expect(pair.flatMap((self) => planPaths(inputOf(self, pair)))).toEqual([]);
});

test("both peers and their relay plan the same path, and a node that requires encryption uses only WireGuard", async () => {
  const numbers = [1, 2, 3, 4];
  const measurements = fc.dictionary(
    fc.constantFrom(...numbers.map((each) => `n${each}`)),
    fc.constantFrom(0, 0, 1400, 1500),
  );
  const record = fc.record({
    mode: fc.constantFrom("auto", "auto", "routes", "vxlan", "wireguard"),
    wireguard: fc.constantFrom(kernel, kernel, program, undefined),
    segment: fc.constantFrom("a", "b"),
    routes: measurements,
    tunnels: measurements,
  });
  const location = fc.record({ isServer: fc.boolean(), sites: fc.subarray(["x", "y", "z"], { maxLength: 2 }) });
  const members = numbers.map((number) =>
    fc.tuple(fc.option(record, { nil: undefined }), location).map((parts) => member(number, ...parts)),
  );
  let relayed = 0;
  const agree = (a: MeshMember, b: MeshMember, ...others: MeshMember[]) => {
    const all = [a, b, ...others];
    const there = pathOf(a, b, all);
    const back = pathOf(b, a, all.toReversed());
    if (there === undefined) return expect(back).toBeUndefined();
    if (there.hops[0].encapsulation === "blocked") return expect(back.hops[0].encapsulation).toBe("blocked");
    expect([back.relay, back.hops.toReversed()]).toEqual([there.relay, [...there.hops]]);
    if (a.record?.mode === "wireguard") expect(isEncrypted(there)).toBe(true);
    if (there.relay === undefined) return;
    relayed++;
    expect(there.relay.isServer).toBe(true);
    expect([a, b].flatMap((end) => pathOf(there.relay!, end, all).hops)).toEqual([...there.hops]);
  };
  await fc.assert(
    fc.property(fc.tuple(...members), ([a, b, ...others]) => agree(a!, b!, ...others)),
    { numRuns: 1_000 },
  );
  expect(relayed).toBeGreaterThan(0);
});

test("a responsive relay is preferred, and the only relay is kept while its agent is down", () => {
  const servers = [3, 4].map((number) => member(number, { tunnels: { n1: 1500, n2: 1500 } }, { isServer: true }));
  const relayWith = (tunnels: NetworkRecord["tunnels"]) => {
    const [a, b] = [1, 2].map((number) => member(number, { tunnels }, { sites: [`home ${number}`] }));
    return pathOf(a!, b!, [a!, b!, ...servers]).relay?.name;
  };
  expect(
    [
      { n3: 1500, n4: 1500 },
      { n3: 0, n4: 1500 },
      { n3: 0, n4: 0 },
    ].map(relayWith),
  ).toEqual(["n3", "n4", "n3"]);
});

test("in a 5,000-node network segment, a server exchanges probes with 16 peers and has routes to all", () => {
  const all = Array.from({ length: 5_000 }, (_, index) =>
    member(index, { routes: { other: 1500 } }, { isServer: index === 0 }),
  );
  const input = inputOf(all[0]!, all);
  const paths = planPaths(input);
  const targets = planProbeTargets(input, paths, neighborsInRing(input.self, input.peers));
  expect(new Set(paths.map(({ hops }) => hops[0].encapsulation))).toEqual(new Set(["routes"]));
  expect(targets).toHaveLength(16);
  for (const { peer } of targets) expect(neighborsInRing(peer, inputOf(peer, all).peers).has(input.self)).toBe(true);
});

test("a node behind NAT gets no route for an address that may belong to another host", () => {
  const claims = ["192.168.5.1", "8.8.8.8", "192.168.1.1", "192.168.1.1", "172.16.0.1", "10.43.0.10"];
  const self = member(1, {}, { isServer: true });
  const peers = claims.map((address, index) => member(index + 2, {}, { addresses: [address], sites: ["far"] }));
  const input = {
    ...inputOf(self, peers),
    endpointOf: () => ({ address: "192.0.2.1", port: 4000 }),
    isTaken: (address: string) => address.startsWith("10.43."),
  };
  const routes = [...planForwarding(input, planPaths(input)).routes.values()].flat();
  expect(routes.flatMap(({ nodeAddress }) => nodeAddress ?? [])).toEqual(["192.168.5.1"]);
});

test("a duplicated WireGuard key does not disrupt the original node", () => {
  const { proof: ofOwnKey } = keyPairOf(Buffer.alloc(32, 8).toString("base64"), "n3");
  const all = [proof, proof, ofOwnKey, "", "/".repeat(128)].map((each, index) =>
    member(index + 1, { wireguard: { ...kernel, proof: each } }),
  );
  expect(withoutDuplicateKeys(all).flatMap(({ name, record }) => (record!.wireguard ? name : []))).toEqual(["n1"]);
});

test("a malformed network record is treated as missing", () => {
  const { record } = member(1, { wireguard: kernel });
  expect(parseNetworkRecord(JSON.stringify(record))).toEqual(record);
  const faults = [
    { mode: "x" },
    { mtu: 1 },
    { routes: null },
    { tunnels: { n2: -1 } },
    { probeKey: "" },
    { wireguard: null },
    { wireguard: { key: "x\n" } },
  ];
  for (const fault of faults) expect(parseNetworkRecord(JSON.stringify({ ...record, ...fault }))).toBeUndefined();
});

const current = { publicPaths: "encrypted" } as const;
const upgraded = { publicPaths: "inherited" } as const;

test.each<[string, Partial<NetworkRecord>, Partial<NetworkRecord>, "blocked" | "wireguard" | "vxlan"]>([
  ["neither has WireGuard", current, current, "blocked"],
  ["a probe of a plain route has passed", { ...current, routes: { n2: 1500 } }, current, "blocked"],
  [
    "both have userspace WireGuard",
    { ...current, wireguard: program },
    { ...upgraded, wireguard: program },
    "wireguard",
  ],
  ["one has asked for VXLAN", { ...current, mode: "vxlan" }, current, "vxlan"],
  ["only one is new", current, upgraded, "blocked"],
  ["both were upgraded, and one has no WireGuard", { ...upgraded, wireguard: kernel }, upgraded, "vxlan"],
  ["one is still to be upgraded", { ...upgraded, wireguard: program }, { wireguard: program }, "vxlan"],
])("the path to a public address if %s", (_, first, second, encapsulation) => {
  const a = member(1, first);
  for (const more of [{ addresses: ["203.0.113.2"] }, { publicAddresses: ["203.0.113.2"], sites: ["there"] }]) {
    const b = member(2, second, more);
    expect([pathOf(a, b), pathOf(b, a)].map(({ hops }) => hops[0].encapsulation)).toEqual([
      encapsulation,
      encapsulation,
    ]);
  }
});

test("an unencrypted tunnel within a site is never tried at a public address", () => {
  const all = [member(1, current), member(2, current, { publicAddresses: ["203.0.113.2"] })];
  const input = inputOf(all[0]!, all);
  const targets = planProbeTargets(input, planPaths(input), new Set(input.peers));
  expect(targets.find(({ carrier }) => carrier === "tunnel")?.candidates).toMatchObject([{ address: "172.16.0.2" }]);
});
