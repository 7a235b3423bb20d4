/** Raw socket descriptors, which one process can open and pass to another. All are non-blocking and close-on-exec. */
import { closeSync } from "node:fs";
import { ipFamilyOf, ipBytes, joinHostPort } from "#lib/base/index.ts";
import { errnos } from "./numbers.ts";
import { identifyProcess, type ProcessIdentity } from "./processes.ts";
import { Arena, systemCall, SystemCallError, trySystemCall } from "./system-call.ts";

export interface SocketAddress {
  readonly protocol: "tcp" | "udp";
  /** With `::`, the socket also accepts IPv4. */
  readonly address: string;
  readonly port: number;
}

const families = { unix: 1, IPv4: 2, IPv6: 10 };
const types = { tcp: 1, udp: 2 };
const nonblockCloexec = 0o4000 | 0o2000000;
const SOL_SOCKET = 1;
const SO_REUSEADDR = 2;
const SO_PEERCRED = 17;
const IPPROTO_TCP = 6;
const TCP_WINDOW_CLAMP = 10;
const TCP_NOTSENT_LOWAT = 25;
const IPPROTO_IPV6 = 41;
const IPV6_V6ONLY = 26;
const ipOptions = [
  { level: 0, hops: 2, mtuDiscovery: 10, receiveErrors: 11 },
  { level: IPPROTO_IPV6, hops: 16, mtuDiscovery: 23, receiveErrors: 25 },
] as const;
const PMTUDISC_PROBE = 3;
const SCM_RIGHTS = 1;
const MSG_DONTWAIT = 0x40;
const MSG_CMSG_CLOEXEC = 0x40000000;
const SIOCOUTQ = 0x5411;
const backlog = 4096;
/**
 * Limits the unsent data that the kernel buffers for a slow client, which could otherwise be megabytes. In-flight bytes
 * do not count.
 */
const unsentBytesMax = 64 * 1024;

/** Returns a bound socket, which for TCP is also listening. Throws SystemCallError. */
export function openServerSocket({ protocol, address, port }: SocketAddress): number {
  const family = ipFamilyOf(address);
  const what = `listen on ${joinHostPort(address, port)}`;
  const fd = systemCall("socket", what, families[family], types[protocol] | nonblockCloexec, 0);
  const arena = new Arena();
  try {
    if (family === "IPv6") setOption(fd, IPPROTO_IPV6, IPV6_V6ONLY, 0);
    if (protocol === "tcp") {
      setOption(fd, SOL_SOCKET, SO_REUSEADDR, 1);
      setOption(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, unsentBytesMax);
    }
    const name = encodeSocketAddress(address, port);
    systemCall("bind", what, fd, arena.bytes(name), name.length);
    if (protocol === "tcp") systemCall("listen", what, fd, backlog);
    return fd;
  } catch (error) {
    closeSync(fd);
    throw error;
  } finally {
    arena.release();
  }
}

/**
 * Clamps the TCP receive window to `bytes`, until the kernel sees that the socket is being read faster. Shrinking the
 * buffer instead would make the kernel drop data that it had already allowed, and each loss stalls the connection for
 * 200 ms.
 */
export const limitReceiveWindow = (fd: number, bytes: number): void =>
  setOption(fd, IPPROTO_TCP, TCP_WINDOW_CLAMP, bytes);

/** Returns the bytes written to a TCP socket that the peer has not acknowledged. Always 0 except on Linux. */
export function unacknowledgedBytes(fd: number): number {
  if (process.platform !== "linux") return 0;
  const count = new Int32Array(1);
  const arena = new Arena();
  trySystemCall("ioctl", fd, SIOCOUTQ, arena.bytes(count));
  arena.release();
  return count[0]!;
}

/** Send errors are ignored, as if the datagram had been lost in transit. */
export function sendDatagram(fd: number, bytes: Uint8Array, to: Omit<SocketAddress, "protocol">): void {
  const arena = new Arena();
  const name = encodeSocketAddress(to.address, to.port);
  trySystemCall("sendto", fd, arena.bytes(bytes), bytes.length, MSG_DONTWAIT, arena.bytes(name), name.length);
  arena.release();
}

/**
 * Configures a socket for path MTU probes: datagrams are never fragmented, regardless of the cached path MTU, and an
 * ICMP error does not fail the next send.
 */
export function configureProbeSocket(fd: number, { hopsMax }: { readonly hopsMax: number }): void {
  for (const { level, hops, mtuDiscovery, receiveErrors } of ipOptions) {
    setOption(fd, level, hops, hopsMax);
    setOption(fd, level, mtuDiscovery, PMTUDISC_PROBE);
    setOption(fd, level, receiveErrors, 0);
  }
}

/** Returns the two ends of a channel for `sendFd` and `receiveFd`. */
export function socketPair(): readonly [number, number] {
  const ends = new Int32Array(2);
  const arena = new Arena();
  systemCall("socketpair", "socketpair", families.unix, types.udp | nonblockCloexec, 0, arena.bytes(ends));
  arena.release();
  return [ends[0]!, ends[1]!];
}

/** Passes a file descriptor to the other end of the channel (unix(7)). */
export function sendFd(channel: number, fd: number): void {
  withMessage(Int32Array.of(controlBytes, 0, SOL_SOCKET, SCM_RIGHTS, fd, 0), (message) =>
    systemCall("sendmsg", "send a descriptor", channel, message, MSG_DONTWAIT),
  );
}

/** Receives a descriptor sent with `sendFd`. Throws if none is pending. */
export function receiveFd(channel: number): number {
  const control = new Int32Array(6);
  withMessage(control, (message) =>
    systemCall("recvmsg", "receive a descriptor", channel, message, MSG_DONTWAIT | MSG_CMSG_CLOEXEC),
  );
  if (control[3] !== SCM_RIGHTS) throw new Error("failed to receive a file descriptor: too many open files");
  return control[4]!;
}

/** Size of a `struct cmsghdr` with one descriptor. */
const controlBytes = 20;

/** Calls `use` with a `struct msghdr` that has one byte of data. */
function withMessage(control: Int32Array, use: (message: bigint) => unknown): void {
  const arena = new Arena();
  try {
    const vector = arena.words([arena.bytes(new Uint8Array(1)), 1n]);
    use(arena.words([0n, 0n, vector, 1n, arena.bytes(control), BigInt(control.byteLength), 0n]));
  } finally {
    arena.release();
  }
}

function setOption(fd: number, level: number, name: number, value: number): void {
  const arena = new Arena();
  trySystemCall("setsockopt", fd, level, name, arena.bytes(Int32Array.of(value)), 4);
  arena.release();
}

/** Returns a `struct sockaddr_in` or `struct sockaddr_in6`. */
export function encodeSocketAddress(address: string, port: number): Uint8Array {
  const family = ipFamilyOf(address);
  const bytes = Buffer.alloc(family === "IPv4" ? 16 : 28);
  bytes.writeUInt16LE(families[family]);
  bytes.writeUInt16BE(port, 2);
  bytes.set(ipBytes(address), family === "IPv4" ? 4 : 8);
  return bytes;
}

/** Returns the process that listens on a Unix stream socket, even if it hangs. Returns undefined if there is none. */
export function listeningProcessOf(path: string): ProcessIdentity | undefined {
  const address = Buffer.from(`${String.fromCharCode(families.unix, 0)}${path}`);
  const fd = systemCall("socket", "create a socket", families.unix, types.tcp | nonblockCloexec, 0);
  const arena = new Arena();
  try {
    const result = trySystemCall("connect", fd, arena.bytes(address), address.length);
    if (result === -errnos.ENOENT || result === -errnos.ECONNREFUSED) return undefined;
    if (result < 0) throw new SystemCallError(`connect to ${path}`, -result);
    const credentials = new Int32Array(3);
    const size = Int32Array.of(credentials.byteLength);
    systemCall(
      "getsockopt",
      `identify ${path}`,
      fd,
      SOL_SOCKET,
      SO_PEERCRED,
      arena.bytes(credentials),
      arena.bytes(size),
    );
    if (credentials[0] === 0) throw new Error(`the process that listens on ${path} is in another PID namespace`);
    return identifyProcess(credentials[0]!);
  } finally {
    arena.release();
    closeSync(fd);
  }
}
