import { expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import type { Endpoint, MeshMember } from "./member.ts";
import { PathProber } from "./prober.ts";

const minuteMs = 60_000;

/** A worker behind NAT and a server are 80 ms apart. The link drops what is too large, and sends no ICMP. */
function connect({ isMetered = false, loss = 0, mtu = 1_500 } = {}) {
  const world = createFakeWorld();
  const link = { loss, mtu, port: 40_000, sentBytes: 0, recorded: [] as Buffer[] };
  const members = ["worker", "server"].map(
    (name, index) =>
      ({
        name,
        isServer: index === 1,
        podCidrs: [`10.42.${index}.0/24`],
        record: { probeKey: "" },
      }) as unknown as MeshMember,
  );
  const endpointOf = (index: number): Endpoint => ({
    address: `192.0.2.${index}`,
    port: index === 0 ? link.port : 8_472,
  });
  const stateOf = (index: number) => [...probers[index]!.measurements()][0]!;
  const mtus = new Set<number | undefined>();
  const probers: PathProber[] = members.map((self, index) => {
    const prober = new PathProber({
      world,
      self,
      secretWith: () => Uint8Array.of(1),
      mtuMax: () => 1_500,
      onChange: () => void mtus.add(stateOf(index).mtu),
      send(carrier, bytes, to) {
        if (index === 0) {
          link.sentBytes += bytes.length + 42;
          link.recorded.push(Buffer.from(bytes));
        }
        if (to.port !== endpointOf(1 - index).port || bytes.length + 28 > link.mtu || world.random.float() < link.loss)
          return;
        world.clock.after(40, () => probers[1 - index]!.receive(carrier, Buffer.from(bytes), endpointOf(index)));
      },
    });
    const candidates = [{ ...endpointOf(1 - index), port: 8_472 }];
    prober.setTargets([{ peer: members[1 - index]!, carrier: "tunnel", candidates, isMetered }], () => ({
      mtu: undefined,
      endpoint: undefined,
    }));
    return prober;
  });
  return { world, link, mtus, server: probers[1]!, ofServer: () => stateOf(1) };
}

test.each([1_500, 1_492, 1_279])("a path MTU of %d is discovered, and is stable under packet loss", async (mtu) => {
  const { world, mtus } = connect({ loss: 0.02, mtu });
  await world.advance(60 * minuteMs);
  expect([...mtus]).toEqual([undefined, mtu]);
});

test("the measured MTU follows changes in the path", async () => {
  const { world, link, ofServer } = connect();
  for (const change of [{}, { mtu: 1_300 }, { mtu: 1_420 }, { port: 50_000 }, { loss: 1 }, { loss: 0 }]) {
    Object.assign(link, change);
    await world.advance(minuteMs);
    expect(ofServer()).toMatchObject({ mtu: link.loss === 1 ? 0 : link.mtu, endpoint: { port: link.port } });
  }
});

test("replayed, modified and truncated packets do not change a peer's endpoint", async () => {
  const { world, link, server, ofServer } = connect();
  await world.advance(minuteMs);
  link.loss = 1;
  await world.advance(10_000);
  for (const packet of link.recorded) {
    const later = Buffer.from(packet);
    later.writeUIntBE(packet.readUIntBE(6, 6) + 1, 6, 6);
    for (const bytes of [packet.subarray(0, 20), later, packet])
      server.receive("tunnel", bytes, { address: "192.0.2.66", port: 1 });
  }
  expect(ofServer().endpoint).toEqual({ address: "192.0.2.0", port: 40_000 });
});

test("a remote node sends less than 1 MB a day to each node that it probes", async () => {
  const { world, link } = connect({ isMetered: true, mtu: 1_492 });
  await world.advance(10 * minuteMs);
  link.sentBytes = 0;
  await world.advance(120 * minuteMs);
  expect(link.sentBytes * 12).toBeWithin(500_000, 1_000_000);
});
