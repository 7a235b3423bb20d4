/**
 * Network namespaces with blocking sockets, driven from one thread, so that packet path tests need no helper processes
 * and no polling. The kernel completes TCP handshakes without an accept. Everything is on one host, so a sent packet
 * has already arrived.
 */
import { ipFamilyOf, formatIpBytes, hostCidr, ipBytes, unmapIpv4 } from "#lib/base/index.ts";
import { dlopen, FFIType, ptr, read, type Pointer } from "bun:ffi";
import { closeSync, openSync } from "node:fs";
import { errnoName } from "#lib/linux/index.ts";
import { RouteSocket } from "#lib/netlink/index.ts";
import { inNetworkNamespace, unshareNetworkNamespace } from "#lib/linux/io.ts";

export const isRoot = process.getuid?.() === 0;

const { int, u32, u64, i64, ptr: pointer } = FFIType;
const libc = dlopen("libc.so.6", {
  socket: { args: [int, int, int], returns: int },
  bind: { args: [int, pointer, u32], returns: int },
  listen: { args: [int, int], returns: int },
  accept: { args: [int, pointer, pointer], returns: int },
  connect: { args: [int, pointer, u32], returns: int },
  getsockname: { args: [int, pointer, pointer], returns: int },
  setsockopt: { args: [int, int, int, pointer, u32], returns: int },
  getsockopt: { args: [int, int, int, pointer, pointer], returns: int },
  sendto: { args: [int, pointer, u64, int, pointer, u32], returns: i64 },
  recvfrom: { args: [int, pointer, u64, int, pointer, pointer], returns: i64 },
  shutdown: { args: [int, int], returns: int },
  __errno_location: { args: [], returns: pointer },
}).symbols;

export class SocketError extends Error {
  override readonly name = "SocketError";
  readonly code: string;
  constructor(call: string, code: string) {
    super(`${call}: ${code}`);
    this.code = code;
  }
}

function check(result: number | bigint, call: string): number {
  if (Number(result) >= 0) return Number(result);
  throw new SocketError(call, errnoName(read.i32(libc.__errno_location() as Pointer, 0)));
}

/** A namespace that lives as long as this object. `path` works for setns and for `PodNetwork.attach`. */
export class TestNamespace implements Disposable {
  readonly fd: number;
  readonly path: string;

  constructor() {
    const home = openSync("/proc/thread-self/ns/net", "r");
    try {
      this.fd = inNetworkNamespace(home, () => {
        unshareNetworkNamespace();
        return openSync("/proc/thread-self/ns/net", "r");
      });
    } finally {
      closeSync(home);
    }
    this.path = `/proc/${process.pid}/fd/${this.fd}`;
  }

  /** `body` must be synchronous. */
  run<T>(body: () => T): T {
    return inNetworkNamespace(this.fd, body);
  }

  loopbackUp(): this {
    this.run(() => {
      using route = new RouteSocket();
      route.setUp(route.link("lo")?.index ?? 0);
    });
    return this;
  }

  listen(address: string, port = 0): Listener {
    return this.run(() => new Listener(address, port));
  }

  /** Throws SocketError, e.g. ECONNREFUSED; ETIMEDOUT becomes EINPROGRESS or EAGAIN after `timeoutMs`. */
  connect(address: string, port: number, options: ConnectOptions = {}): Connection {
    return this.run(() => connectTcp(address, port, options));
  }

  udp(address = "0.0.0.0", port = 0): UdpSocket {
    return this.run(() => new UdpSocket(address, port));
  }

  /** Sends and receives packets of this IP protocol, without checks. Received ones begin with the IP header. */
  raw(protocol: number): UdpSocket {
    return this.run(() => new UdpSocket("0.0.0.0", 0, protocol));
  }

  [Symbol.dispose](): void {
    closeSync(this.fd);
  }
}

export interface ConnectOptions {
  readonly from?: string;
  /** Only with `from`. Default: any. */
  readonly fromPort?: number;
  readonly timeoutMs?: number;
}

const domains = { IPv4: 2, IPv6: 10 } as const;
const domainOf = (address: string): number => domains[ipFamilyOf(address)];
/** Large enough for an address of either family. */
const addressBytes = 28;
const SOCK = { stream: 1 | 0o2000000, datagram: 2 | 0o2000000, raw: 3 | 0o2000000 } as const;
const receiveTimeoutMs = 2000;

/** An established connection. `peer` is the address of the other end. */
export class Connection implements Disposable {
  readonly fd: number;
  readonly peer: string;
  constructor(fd: number, peer: string) {
    this.fd = fd;
    this.peer = peer;
  }

  get localPort(): number {
    return localAddress(this.fd).port;
  }

  /** Returns and clears the socket's pending error (SO_ERROR), without sending anything. */
  takeError(): string | undefined {
    const error = new Int32Array(1);
    check(libc.getsockopt(this.fd, 1, 4, ptr(error), ptr(Uint32Array.of(4))), "getsockopt");
    return error[0] ? errnoName(error[0]) : undefined;
  }

  write(text: string): this {
    const bytes = new TextEncoder().encode(text);
    check(libc.sendto(this.fd, ptr(bytes), bytes.length, 0x4000, null, 0), "send");
    return this;
  }

  /** Returns no bytes at the end of the stream. */
  read(): string {
    const bytes = new Uint8Array(65536);
    return new TextDecoder().decode(
      bytes.subarray(0, check(libc.recvfrom(this.fd, ptr(bytes), bytes.length, 0, null, null), "recv")),
    );
  }

  [Symbol.dispose](): void {
    closeSync(this.fd);
  }
}

export class Listener implements Disposable {
  readonly #fd: number;
  readonly port: number;
  constructor(address: string, port: number) {
    this.#fd = check(libc.socket(domainOf(address), SOCK.stream, 0), "socket");
    setTimeouts(this.#fd, receiveTimeoutMs);
    // SO_REUSEADDR: connections of an earlier listener may be in TIME_WAIT.
    check(libc.setsockopt(this.#fd, 1, 2, ptr(Uint32Array.of(1)), 4), "setsockopt");
    check(libc.bind(this.#fd, ptr(socketAddress(address, port)), addressBytes), "bind");
    check(libc.listen(this.#fd, 512), "listen");
    this.port = localAddress(this.#fd).port;
  }

  /** Throws EAGAIN if no connection arrives in time. With `wait: false` it does not wait. */
  accept(options: { readonly wait?: boolean } = {}): Connection {
    if (options.wait === false) setTimeouts(this.#fd, 1);
    const address = new Uint8Array(addressBytes);
    const fd = check(libc.accept(this.#fd, ptr(address), ptr(Uint32Array.of(addressBytes))), "accept");
    setTimeouts(fd, receiveTimeoutMs);
    if (options.wait === false) setTimeouts(this.#fd, receiveTimeoutMs);
    return new Connection(fd, parseSocketAddress(address).address);
  }

  /** Accepts a connection if there is one. */
  get hasConnection(): boolean {
    try {
      this.accept({ wait: false })[Symbol.dispose]();
      return true;
    } catch (error) {
      if ((error as SocketError).code === "EAGAIN") return false;
      throw error;
    }
  }

  [Symbol.dispose](): void {
    closeSync(this.#fd);
  }
}

export class UdpSocket implements Disposable {
  readonly #fd: number;
  readonly port: number;
  constructor(address: string, port: number, rawProtocol?: number) {
    const type = rawProtocol === undefined ? SOCK.datagram : SOCK.raw;
    this.#fd = check(libc.socket(domainOf(address), type, rawProtocol ?? 0), "socket");
    setTimeouts(this.#fd, receiveTimeoutMs);
    check(libc.bind(this.#fd, ptr(socketAddress(address, port)), addressBytes), "bind");
    this.port = localAddress(this.#fd).port;
  }

  /** After this call, `send` and `receive` report ICMP errors. */
  connect(address: string, port: number): this {
    check(libc.connect(this.#fd, ptr(socketAddress(address, port)), addressBytes), "connect");
    return this;
  }

  send(text: string, to?: { readonly address: string; readonly port: number }): this {
    return this.sendBytes(new TextEncoder().encode(text), to);
  }

  sendBytes(bytes: Uint8Array, to?: { readonly address: string; readonly port: number }): this {
    const address = to === undefined ? null : ptr(socketAddress(to.address, to.port));
    check(libc.sendto(this.#fd, ptr(bytes), bytes.length, 0, address, to === undefined ? 0 : addressBytes), "sendto");
    return this;
  }

  receive(options: { readonly timeoutMs?: number } = {}): {
    readonly text: string;
    readonly address: string;
    readonly port: number;
  } {
    const from = new Uint8Array(addressBytes);
    return { text: new TextDecoder().decode(this.receiveBytes(options, from)), ...parseSocketAddress(from) };
  }

  receiveBytes(options: { readonly timeoutMs?: number } = {}, from = new Uint8Array(addressBytes)): Uint8Array {
    setTimeouts(this.#fd, options.timeoutMs ?? receiveTimeoutMs);
    const bytes = new Uint8Array(65536);
    const length = check(
      libc.recvfrom(this.#fd, ptr(bytes), bytes.length, 0, ptr(from), ptr(Uint32Array.of(addressBytes))),
      "recvfrom",
    );
    return bytes.subarray(0, length);
  }

  /** Consumes a datagram if there is one. */
  get hasDatagram(): boolean {
    return thrownErrorCode(() => this.receiveBytes({ timeoutMs: 1 })) === undefined;
  }

  [Symbol.dispose](): void {
    closeSync(this.#fd);
  }
}

function connectTcp(address: string, port: number, options: ConnectOptions): Connection {
  const fd = check(libc.socket(domainOf(address), SOCK.stream, 0), "socket");
  try {
    setTimeouts(fd, options.timeoutMs ?? receiveTimeoutMs);
    if (options.from !== undefined)
      check(libc.bind(fd, ptr(socketAddress(options.from, options.fromPort ?? 0)), addressBytes), "bind");
    check(libc.connect(fd, ptr(socketAddress(address, port)), addressBytes), "connect");
    setTimeouts(fd, receiveTimeoutMs);
    return new Connection(fd, address);
  } catch (error) {
    closeSync(fd);
    throw error;
  }
}

/** Sets the send and receive timeouts. SO_SNDTIMEO also bounds connect. */
function setTimeouts(fd: number, timeoutMs: number): void {
  const value = BigInt64Array.of(BigInt(Math.floor(timeoutMs / 1000)), BigInt((timeoutMs % 1000) * 1000));
  for (const option of [20, 21]) check(libc.setsockopt(fd, 1, option, ptr(value), addressBytes), "setsockopt");
}

/** sockaddr_in or sockaddr_in6. */
function socketAddress(address: string, port: number): Uint8Array {
  const bytes = new Uint8Array(addressBytes);
  bytes.set([domainOf(address), 0, port >> 8, port & 255]);
  bytes.set(ipBytes(address), ipFamilyOf(address) === "IPv4" ? 4 : 8);
  return bytes;
}

function parseSocketAddress(bytes: Uint8Array): { readonly address: string; readonly port: number } {
  const address = bytes[0] === domains.IPv6 ? bytes.subarray(8, 24) : bytes.subarray(4, 8);
  return { address: unmapIpv4(formatIpBytes(address)), port: ((bytes[2] ?? 0) << 8) | (bytes[3] ?? 0) };
}

function localAddress(fd: number): { readonly address: string; readonly port: number } {
  const address = new Uint8Array(addressBytes);
  check(libc.getsockname(fd, ptr(address), ptr(Uint32Array.of(addressBytes))), "getsockname");
  return parseSocketAddress(address);
}

/** Connects another machine to the node with a veth pair. Each end gets one address and a route to `subnet`. */
export function connectMachines(
  node: TestNamespace,
  machine: TestNamespace,
  on: { readonly subnet: string; readonly nodeAddress: string; readonly machineAddress: string },
): void {
  using here = node.run(() => new RouteSocket());
  using there = machine.run(() => new RouteSocket());
  const mac = (last: number) => Uint8Array.of(2, 0, 0, 0, 0, last);
  here.addVeth({ name: "uplink", mac: mac(1), mtu: 1500, peer: { name: "eth0", mac: mac(2), netnsFd: machine.fd } });
  for (const [socket, name, address] of [
    [here, "uplink", on.nodeAddress],
    [there, "eth0", on.machineAddress],
  ] as const) {
    const interfaceIndex = socket.link(name)?.index ?? 0;
    socket.setUp(interfaceIndex);
    socket.addAddress({ interfaceIndex, address: hostCidr(address) });
    socket.setRoute({ destination: on.subnet, interfaceIndex });
  }
  if (ipFamilyOf(on.subnet) === "IPv6") {
    // A router sends neighbor solicitations only from its link-local address, which is tentative for a second or two.
    here.setNeighbour({ interfaceIndex: here.link("uplink")!.index, address: on.machineAddress, mac: mac(2) });
    there.setNeighbour({ interfaceIndex: there.link("eth0")!.index, address: on.nodeAddress, mac: mac(1) });
  }
  // This query also makes the kernel start transmitting.
  if (!here.link("uplink")?.running || !there.link("eth0")?.running) throw new Error("the uplink does not run");
}

/** Returns the code of the error that `body` throws, or undefined. */
export function thrownErrorCode(body: () => unknown): string | undefined {
  try {
    body();
    return undefined;
  } catch (error) {
    return (error as { code?: string }).code ?? String(error);
  }
}
