/** Delays and drops packets like netem. Not every kernel has netem, so packets are passed through TUN and TAP devices. */
import { closeSync, constants, openSync, writeSync } from "node:fs";
import { Arena, systemCall, trySystemCall } from "#lib/linux/io.ts";
import { mustRun } from "#scripts/run.ts";

export interface Impairment {
  readonly roundTripMs: number;
  /** The fraction of packets dropped in each direction. */
  readonly loss: number;
}

const table = 7;
const TUNSETIFF = 0x400454ca;
const flagsWithoutHeader = { tun: 0x1001, tap: 0x1002 } as const;

/** Impairs all packets from and to `address` that this namespace routes. */
export async function impairLink(address: string, impairment: Impairment): Promise<Disposable> {
  const stack = new DisposableStack();
  const device = "detour";
  const fd = stack.adopt(openDevice("tun", device), closeSync);
  const script = `
    ip link set ${device} up txqueuelen 5000; ip route add default dev ${device} table ${table}
    for setting in /proc/sys/net/ipv4/conf/*/rp_filter; do echo 0 > $setting; done
    ip rule add priority 10 iif ${device} table main
    for side in from to; do ip rule add priority 20 $side ${address} table ${table}; done`;
  await mustRun(["sh", "-ec", script]);
  stack.defer(() => {
    for (const priority of ["10", "20", "20"]) Bun.spawnSync(["ip", "rule", "delete", "priority", priority]);
  });
  stack.use(relay(fd, fd, impairment));
  return stack;
}

/** Impairs all Ethernet frames, including ARP, between a bridge and one of its ports. */
export async function impairPort(bridge: string, port: string, impairment: Impairment): Promise<Disposable> {
  const stack = new DisposableStack();
  const inner = stack.adopt(openDevice("tap", `${port}-in`), closeSync);
  const outer = stack.adopt(openDevice("tap", `${port}-out`), closeSync);
  const script = `
    ip link add ${port}-br up type bridge
    ip link set ${port}-in master ${bridge} up txqueuelen 5000
    ip link set ${port}-out master ${port}-br up txqueuelen 5000
    ip link set ${port} master ${port}-br`;
  await mustRun(["sh", "-ec", script]);
  stack.defer(
    () => void Bun.spawnSync(["sh", "-c", `ip link set ${port} master ${bridge}; ip link delete ${port}-br`]),
  );
  stack.use(relay(inner, outer, impairment));
  stack.use(relay(outer, inner, impairment));
  return stack;
}

function openDevice(type: keyof typeof flagsWithoutHeader, name: string): number {
  const fd = openSync("/dev/net/tun", constants.O_RDWR | constants.O_NONBLOCK);
  const arena = new Arena();
  const request = Buffer.alloc(40);
  request.write(name);
  request.writeUInt16LE(flagsWithoutHeader[type], 16);
  systemCall("ioctl", `create the device ${name}`, fd, TUNSETIFF, arena.bytes(request));
  arena.release();
  return fd;
}

/** Copies packets from one descriptor to another, in one direction. */
function relay(from: number, to: number, { roundTripMs, loss }: Impairment): Disposable {
  const arena = new Arena();
  const packet = new Uint8Array(2048);
  const packetAt = arena.bytes(packet);
  const inProgress: { readonly dueMs: number; readonly bytes: Uint8Array }[] = [];
  const timer = setInterval(() => {
    const nowMs = performance.now();
    for (let length; (length = trySystemCall("read", from, packetAt, packet.length)) > 0;) {
      if (Math.random() >= loss) inProgress.push({ dueMs: nowMs + roundTripMs / 2, bytes: packet.slice(0, length) });
    }
    while (inProgress[0] !== undefined && inProgress[0].dueMs <= nowMs) writeSync(to, inProgress.shift()!.bytes);
  }, 2);
  return {
    [Symbol.dispose]() {
      clearInterval(timer);
      arena.release();
    },
  };
}
