import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { decodeNdp, encodeNdp } from "./ndp.ts";
import { gratuitousAnnouncement, neighborReplyTo, neighborProbeFor } from "./packets.ts";

const own = Uint8Array.of(2, 0, 0, 0, 0, 1);
const other = Uint8Array.of(2, 0, 0, 0, 0, 2);
const address = "2001:db8::12:3456";

test("a solicitation goes to the solicited-node group, and the reply identifies the host with the address", () => {
  const asked = encodeNdp(neighborProbeFor(address, other), "fe80::2");
  expect(asked.to.toHex()).toBe("3333ff123456");
  const heard = decodeNdp(asked.bytes)!;
  expect(heard).toMatchObject({
    operation: "request",
    sender: { address: "fe80::2", hardwareAddress: other },
    target: { address },
  });
  for (const packet of [neighborReplyTo(heard, own), gratuitousAnnouncement(address, own)]) {
    const claim = { operation: "reply", sender: { address, hardwareAddress: own } };
    expect(decodeNdp(encodeNdp(packet, "fe80::1").bytes)).toMatchObject(claim);
  }
});

test("routed packets are ignored, and malformed options do not break the decoder", async () => {
  const { bytes } = encodeNdp(gratuitousAnnouncement(address, own), "fe80::1");
  expect(decodeNdp(bytes.with(7, 254))).toBeUndefined();
  await fc.assert(
    fc.property(fc.uint8Array(), (options) => {
      const packet = decodeNdp(Uint8Array.of(...bytes.subarray(0, 64), ...options));
      expect(packet?.sender.hardwareAddress.length ?? 6).toBe(6);
    }),
  );
});
