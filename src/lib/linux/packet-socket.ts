/** A raw socket for one protocol on one network device. Packets exclude the Ethernet header. */
import { closeSync } from "node:fs";
import { Arena, systemCall, SystemCallError } from "./system-call.ts";

const AF_PACKET = 17;
/** With SOCK_DGRAM, the kernel writes and removes the Ethernet header. */
const datagramNonblockCloexec = 2 | 0o4000 | 0o2000000;
const packetBytesMax = 2048;

/** A packet passes if the byte at each offset is one of that offset's `values`. */
export type PacketFilter = readonly { readonly offset: number; readonly values: readonly number[] }[];

export class PacketSocket implements Disposable {
  readonly #fd: number;
  readonly #protocol: number;
  readonly #interfaceIndex: number;

  /** `protocol` is the EtherType, like 0x0806 for ARP. The socket needs CAP_NET_RAW. */
  constructor(protocol: number, interfaceIndex: number, filter?: PacketFilter) {
    this.#protocol = protocol;
    this.#interfaceIndex = interfaceIndex;
    const inNetworkOrder = ((protocol & 255) << 8) | (protocol >> 8);
    this.#fd = systemCall("socket", "packet socket", AF_PACKET, datagramNonblockCloexec, inNetworkOrder);
    const arena = new Arena();
    try {
      if (filter !== undefined) attachFilter(this.#fd, filter, arena);
      systemCall("bind", "bind packet socket", this.#fd, arena.bytes(this.#address()), addressBytes);
    } catch (error) {
      closeSync(this.#fd);
      throw error;
    } finally {
      arena.release();
    }
  }

  send(packet: Uint8Array, to: Uint8Array): void {
    const arena = new Arena();
    const address = arena.bytes(this.#address(to));
    systemCall("sendto", "send packet", this.#fd, arena.bytes(packet), packet.length, 0, address, addressBytes);
    arena.release();
  }

  /** Returns the next packet that has arrived, or undefined if there is none. */
  receive(): Uint8Array | undefined {
    const into = new Uint8Array(packetBytesMax);
    const arena = new Arena();
    try {
      return into.subarray(0, systemCall("recvfrom", "receive packet", this.#fd, arena.bytes(into), into.length, 0));
    } catch (error) {
      if (error instanceof SystemCallError && error.code === "EAGAIN") return undefined;
      throw error;
    } finally {
      arena.release();
    }
  }

  [Symbol.dispose](): void {
    closeSync(this.#fd);
  }

  /** Builds a `struct sockaddr_ll`. */
  #address(hardwareAddress: Uint8Array = new Uint8Array()): Uint8Array {
    const bytes = new Uint8Array(addressBytes);
    const view = new DataView(bytes.buffer);
    view.setUint16(0, AF_PACKET, true);
    view.setUint16(2, this.#protocol);
    view.setInt32(4, this.#interfaceIndex, true);
    view.setUint8(11, hardwareAddress.length);
    bytes.set(hardwareAddress, 12);
    return bytes;
  }
}

const addressBytes = 20;

/** Attaches the filter as a classic BPF program (socket(7), SO_ATTACH_FILTER). */
export function attachFilter(fd: number, filter: PacketFilter, arena: Arena): void {
  const loadByte = 0x30;
  const jumpIfEqual = 0x15;
  const finish = 0x06;
  const instruction = (code: number, operand: number, skipped = 0) => [code | (skipped << 16), operand];
  const words = filter.flatMap(({ offset, values }) => [
    ...instruction(loadByte, offset),
    ...values.flatMap((value, index) => instruction(jumpIfEqual, value, values.length - index)),
    ...instruction(finish, 0),
  ]);
  const program = Int32Array.of(...words, ...instruction(finish, packetBytesMax));
  const header = BigInt64Array.of(BigInt(program.length / 2), BigInt(arena.bytes(program)));
  const solSocket = 1;
  const soAttachFilter = 26;
  systemCall(
    "setsockopt",
    "attach packet filter",
    fd,
    solSocket,
    soAttachFilter,
    arena.bytes(header),
    header.byteLength,
  );
}

/**
 * Joins an IPv6 multicast group, so that the device and MLD-snooping switches deliver its packets. Returns a function
 * that leaves the group.
 */
export function joinMulticastGroup(group: Uint8Array, interfaceIndex: number): () => void {
  const afInet6 = 10;
  const solIpv6 = 41;
  const joinGroup = 20;
  const fd = systemCall("socket", "multicast socket", afInet6, datagramNonblockCloexec, 0);
  const request = Uint8Array.of(...group, ...new Uint8Array(Int32Array.of(interfaceIndex).buffer));
  const arena = new Arena();
  try {
    systemCall("setsockopt", "join multicast group", fd, solIpv6, joinGroup, arena.bytes(request), request.length);
  } catch (error) {
    closeSync(fd);
    throw error;
  } finally {
    arena.release();
  }
  return () => closeSync(fd);
}
