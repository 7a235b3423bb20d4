/** Builds raw packets, which root in a container can send. */
import { readFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { rawSyscall } from "./calls.ts";

const packetFamily = 17;
export const etherTypeNumbers = { ipv4: 0x0800, arp: 0x0806, ipv6: 0x86dd };
export const protocols = { icmp: 1, tcp: 6, udp: 17, icmp6: 58 };

const hex = (text: string): Buffer => Buffer.from(text.replaceAll(":", ""), "hex");
export const ipv4Bytes = (text: string): Buffer => Buffer.from(text.split(".").map(Number));
const { mac, address } = networkInterfaces().eth0?.[0] ?? { mac: "", address: "" };
export const podInterfaceAddresses = { mac: hex(mac), address };

/** Returns the MAC address of the node's end of the veth pair. */
export function gatewayMac(): Buffer {
  const [found = ""] = /(?:[0-9a-f]{2}:){5}[0-9a-f]{2}/.exec(readFileSync("/proc/net/arp", "utf8")) ?? [];
  return hex(found);
}

export function uint16Bytes(...values: readonly number[]): Buffer {
  const bytes = Buffer.alloc(values.length * 2);
  for (const [index, value] of values.entries()) bytes.writeUInt16BE(value, index * 2);
  return bytes;
}

function checksum(bytes: Buffer): number {
  let sum = 0;
  for (let index = 0; index < bytes.length; index += 2) sum += bytes[index]! * 256 + (bytes[index + 1] ?? 0);
  while (sum > 0xffff) sum = (sum & 0xffff) + (sum >> 16);
  return ~sum & 0xffff;
}

interface Packet {
  readonly from: string;
  readonly to: string;
}

export function ipv4Packet({ from, to }: Packet, protocol: number, payload: Buffer): Buffer {
  const header = Buffer.concat([
    Buffer.of(0x45, 0),
    uint16Bytes(20 + payload.length, 1, 0),
    Buffer.of(64, protocol, 0, 0),
    ipv4Bytes(from),
    ipv4Bytes(to),
  ]);
  header.writeUInt16BE(checksum(header), 10);
  return Buffer.concat([header, payload]);
}

/** Builds a UDP packet. The checksum is optional, and omitted. */
export const udpPacket = (packet: Packet, port: number, text: string): Buffer =>
  ipv4Packet(packet, protocols.udp, Buffer.concat([uint16Bytes(1234, port, 8 + text.length, 0), Buffer.from(text)]));

export function synPacket(packet: Packet, ports: { readonly from: number; readonly to: number }): Buffer {
  const segment = uint16Bytes(ports.from, ports.to, 0, 1, 0, 0, 0x5002, 0xffff, 0, 0);
  const pseudo = Buffer.concat([
    ipv4Bytes(packet.from),
    ipv4Bytes(packet.to),
    uint16Bytes(protocols.tcp, segment.length),
  ]);
  segment.writeUInt16BE(checksum(Buffer.concat([pseudo, segment])), 16);
  return ipv4Packet(packet, protocols.tcp, segment);
}

/** Advertises this pod as the default router, and as the router for 2001:db8::/64. */
export function routerAdvertisement(): Buffer {
  const from = hex("fe800000000000000000000000000001");
  const to = hex("ff020000000000000000000000000001");
  const prefix = Buffer.concat([
    Buffer.of(3, 4, 64, 0xc0),
    hex("00000e1000000e1000000000"),
    hex("20010db8"),
    Buffer.alloc(12),
  ]);
  const message = Buffer.concat([
    Buffer.of(134, 0, 0, 0, 64, 0),
    uint16Bytes(1800),
    Buffer.alloc(8),
    prefix,
    Buffer.concat([Buffer.of(1, 1), podInterfaceAddresses.mac]),
  ]);
  const pseudo = Buffer.concat([from, to, uint16Bytes(0, message.length, 0, protocols.icmp6)]);
  message.writeUInt16BE(checksum(Buffer.concat([pseudo, message])), 2);
  const header = Buffer.concat([
    Buffer.of(0x60, 0, 0, 0),
    uint16Bytes(message.length),
    Buffer.of(protocols.icmp6, 255),
  ]);
  return Buffer.concat([header, from, to, message]);
}

export class RawSocket {
  readonly #fd = rawSyscall("socket", packetFamily, 3, 0x0300);

  send(type: number, payload: Buffer, to = gatewayMac()): void {
    const address = Buffer.alloc(20);
    address.writeUInt16LE(packetFamily, 0);
    address.writeUInt16BE(type, 2);
    address.writeInt32LE(Number(readFileSync("/sys/class/net/eth0/ifindex", "utf8")), 4);
    address[11] = 6;
    to.copy(address, 12);
    const frame = Buffer.concat([to, podInterfaceAddresses.mac, uint16Bytes(type), payload]);
    rawSyscall("sendto", this.#fd, frame, frame.length, 0, address, address.length);
  }

  /** Returns the frames received so far. Does not block. */
  received(): readonly Buffer[] {
    const frames: Buffer[] = [];
    const buffer = Buffer.alloc(2048);
    for (;;) {
      try {
        const length = rawSyscall("recvfrom", this.#fd, buffer, buffer.length, 0x40, 0, 0);
        frames.push(Buffer.from(buffer.subarray(0, length)));
      } catch {
        return frames;
      }
    }
  }
}
