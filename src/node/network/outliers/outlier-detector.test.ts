import { expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { cidrOf, parseIp } from "#lib/base/index.ts";
import { OutlierDetector } from "./outlier-detector.ts";

const peer = { podCidrs: [cidrOf("10.42.1.0/24"), cidrOf("fd00:42:0:1::/64")], isReady: true };

/** One peer, m2, behind a link that the test can change. */
function setUp() {
  const world = createFakeWorld();
  const link = { destinations: ["10.42.1.7"], loss: 0, roundTripMs: 1, pings: 0, pingers: 0, canRead: true };
  const changes: string[] = [];
  const detector = new OutlierDetector({
    world,
    readDestinations() {
      if (!link.canRead) throw new Error("EPERM");
      if (changes.at(-1) === "m2") return [];
      return link.destinations.length > 256 ? "overflow" : link.destinations.map((each) => parseIp(each)!);
    },
    openPinger(address) {
      let replies = 0;
      link.pingers++;
      return {
        send() {
          link.pings++;
          if (address === "10.42.1.1" && world.random.float() >= link.loss)
            world.clock.after(link.roundTripMs, () => void replies++);
        },
        takeReply() {
          const hasReplied = replies > 0;
          replies = 0;
          return hasReplied;
        },
        [Symbol.dispose]: () => void link.pingers--,
      };
    },
    onChange: (names) => void changes.push([...names].join()),
  });
  detector.setPeer("m2", peer);
  /** Returns how long the next change takes. */
  const msUntilChange = async () => {
    const count = changes.length;
    const startMs = world.clock.monotonicMs();
    while (changes.length === count && world.clock.monotonicMs() - startMs < 60_000) await world.advance(50);
    return world.clock.monotonicMs() - startMs;
  };
  return { world, link, changes, detector, msUntilChange };
}

test.each(["10.42.1.7", "fd00:42:0:1::7"])("ejects an unresponsive peer at %s until it replies", async (pod) => {
  const { world, link, changes, msUntilChange } = setUp();
  link.destinations = [pod];
  await world.advance(3_000);
  link.loss = 1;
  expect(await msUntilChange()).toBeLessThanOrEqual(750);
  link.destinations = [];
  await world.advance(20_000);
  link.loss = 0;
  expect(await msUntilChange()).toBeLessThanOrEqual(3_000);
  expect(changes).toEqual(["m2", ""]);
  await world.advance(5_000);
  expect(link.pingers).toBe(0);
});

test.each([0, 500, 1_000, 1_500, 2_000])("ejects a peer that fails again %d ms after it returned", async (upMs) => {
  const { world, link, msUntilChange } = setUp();
  await world.advance(3_000);
  link.loss = 1;
  await world.advance(9_000);
  link.loss = 0;
  await msUntilChange();
  await world.advance(upMs);
  link.loss = 1;
  expect(await msUntilChange()).toBeLessThanOrEqual(750);
});

test.each([
  ["a lossy, slow link", { loss: 0.03, roundTripMs: 200 }],
  ["a satellite link", { roundTripMs: 900 }],
  ["a firewall that drops pings", { loss: 1 }],
])("%s causes no ejection", async (_, conditions) => {
  const { world, link, changes } = setUp();
  Object.assign(link, conditions);
  await world.advance(900_000);
  expect(changes).toEqual([]);
  expect(link.pings).toBeGreaterThan(0);
});

test("an address scan does not delay detection of an unresponsive peer", async () => {
  const { world, link, msUntilChange } = setUp();
  link.destinations = Array.from({ length: 300 }, () => "10.42.9.9");
  await world.advance(3_000);
  link.loss = 1;
  expect(await msUntilChange()).toBeLessThanOrEqual(750);
});

test("reports a firewall that drops pings, until it allows them", async () => {
  const { world, link, detector } = setUp();
  link.loss = 1;
  await world.advance(40_000);
  expect(detector.problems).toMatchObject([{ code: "FastFailoverDisabled", detail: expect.stringContaining("m2") }]);
  link.loss = 0;
  await world.advance(3_000);
  expect(detector.problems).toEqual([]);
});

test("kubun's own probes and single requests do not trigger pings", async () => {
  const { world, link } = setUp();
  const probes = ["10.42.1.0", "10.42.1.1", "10.42.1.254", "10.42.1.255"];
  for (let second = 0; second < 60; second++) {
    link.destinations = second % 15 === 0 ? [...probes, "10.42.1.7"] : probes;
    await world.advance(1_000);
  }
  expect(link.pings).toBe(0);
});

test("a flapping peer is ejected for longer each time, until it has been healthy for a while", async () => {
  const { world, link, msUntilChange } = setUp();
  await world.advance(3_000);
  const flap = async () => {
    link.loss = 1;
    await msUntilChange();
    await world.advance(6_000);
    link.loss = 0;
    return Math.round((await msUntilChange()) / 500) / 2;
  };
  expect([await flap(), await flap(), await flap(), await flap()]).toEqual([0.5, 1, 2, 4]);
  await world.advance(300_000);
  expect(await flap()).toBe(0.5);
});

test("reports a ready peer that stays unresponsive, and forgets a peer that the cluster knows to be down", async () => {
  const { world, link, changes, detector } = setUp();
  await world.advance(3_000);
  link.loss = 1;
  await world.advance(20_000);
  expect(detector.problems).toEqual([]);
  await world.advance(20_000);
  expect(detector.problems).toMatchObject([{ code: "PeerEjected" }]);
  link.destinations = [];
  detector.setPeer("m2", { ...peer, isReady: false });
  await world.advance(6_000);
  expect([detector.problems, changes, link.pingers]).toEqual([[], ["m2", ""], 0]);
});

test.each(["deleting the peer", "stopping"])("%s ends an ejection", async (how) => {
  const { world, link, changes, detector } = setUp();
  await world.advance(3_000);
  link.loss = 1;
  await world.advance(1_000);
  if (how === "stopping") detector.stop();
  else detector.setPeer("m2", undefined);
  await world.advance(10_000);
  expect([changes, link.pingers]).toEqual([["m2", ""], 0]);
});

test("reports a traffic monitoring failure, and recovers", async () => {
  const { world, link, detector } = setUp();
  link.canRead = false;
  await world.advance(2_000);
  expect(detector.problems).toEqual([{ code: "FastFailoverDisabled", detail: "EPERM" }]);
  link.canRead = true;
  await world.advance(65_000);
  expect([detector.problems, link.pingers]).toEqual([[], 1]);
});
