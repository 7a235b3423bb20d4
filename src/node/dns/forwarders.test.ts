import { expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { Forwarders } from "./forwarders.ts";
import { decodeQuestion, encodeError, encodeQuery, recordTypes, type ResponseCode } from "./wire.ts";

function setUp() {
  const world = createFakeWorld();
  const behaviour = new Map<string, ResponseCode | "loops">();
  const asked: string[] = [];
  const forwarders: Forwarders = new Forwarders({
    world,
    open: ([server = ""]) => ({
      async query(message) {
        asked.push(server);
        const code = behaviour.get(server);
        if (code === undefined) throw new Error("no answer");
        if (code !== "loops") return encodeError(message, code);
        const { name } = decodeQuestion(message)!;
        return forwarders.query(name, message, "udp").catch(() => {
          forwarders.noteFailure(name);
          return encodeError(message, "SERVFAIL");
        });
      },
      close: () => undefined,
    }),
  });
  forwarders.setHostServers(["host"]);
  const ask = (name: string) => forwarders.query(name, encodeQuery({ id: 0, name, type: recordTypes.A }), "udp");
  const problemsAfter = async (ms: number) => {
    await world.advance(ms);
    return forwarders
      .problems()
      .map(({ detail }) => detail)
      .join();
  };
  return { world, behaviour, asked, forwarders, ask, problemsAfter };
}

test("the longest matching forward zone is used, and the root zone overrides the host's name servers", async () => {
  const { forwarders, asked, ask } = setUp();
  const zones = ["corp", "lab.corp"].map((zone) => ({ zone, servers: [zone] }));
  forwarders.setZones(zones);
  await Promise.allSettled(["corp", "a.b.corp", "a.lab.corp", "acorp"].map(ask));
  forwarders.setZones([...zones, { zone: "", servers: ["root"] }]);
  await Promise.allSettled(["acorp", "example.com", ""].map(ask));
  expect(asked).toEqual(["corp", "corp", "lab.corp", "host", "root", "root", "root"]);
});

test("unreachable host name servers are probed and reported only while pods send queries", async () => {
  const { world, forwarders, asked, problemsAfter } = setUp();
  expect([await problemsAfter(600_000), asked, world.pendingTimers]).toEqual(["", [], 0]);
  forwarders.noteFailure("example.org");
  expect(await problemsAfter(6_000)).toStartWith("The name servers in /etc/resolv.conf (host) do not answer");
  expect([await problemsAfter(60_000), world.pendingTimers]).toEqual(["", 0]);
});

test("a failed lookup is not reported as a problem if the upstream servers are healthy", async () => {
  const { forwarders, behaviour, problemsAfter } = setUp();
  behaviour.set("host", "NXDOMAIN");
  for (let round = 0; round < 20; round++) {
    forwarders.noteFailure("broken.example");
    expect(await problemsAfter(1_000)).toBe("");
  }
});

test.each([
  ["SERVFAIL", "answer only with errors"],
  ["loops", "forward queries back"],
] as const)("a server with %s is reported until it recovers", async (fault, text) => {
  const { forwarders, behaviour, problemsAfter } = setUp();
  behaviour.set("host", fault);
  forwarders.noteFailure("example.org");
  expect(await problemsAfter(6_000)).toContain(text);
  behaviour.set("host", "NXDOMAIN");
  expect(await problemsAfter(3_000)).toBe("");
});

test("an unresponsive zone is reported without any query, but one that only refuses the probe is not", async () => {
  const { world, forwarders, behaviour, problemsAfter } = setUp();
  const zone = { zone: "corp", servers: ["a"] };
  forwarders.setZones([zone]);
  expect(await problemsAfter(6_000)).toStartWith('The name servers of the zone "corp" (a) do not answer');
  forwarders.setZones([{ zone: "other", servers: ["b"] }, zone]);
  expect(await problemsAfter(0)).toContain('"corp"');
  behaviour.set("a", "REFUSED").set("b", "NOERROR");
  expect(await problemsAfter(120_000)).toBe("");
  forwarders.noteFailure("db.corp");
  expect(await problemsAfter(6_000)).toContain("answer only with errors");
  forwarders.close();
  expect(world.pendingTimers).toBe(0);
});
