/** Reads the listening TCP sockets in a container's network namespace. */
import { createReadStream } from "node:fs";
import { text } from "node:stream/consumers";
import { formatIp } from "#lib/base/index.ts";
import type { Listener } from "../host.ts";
import { threadsOfPod } from "./storage/freezer.ts";

/** The kernel lists listeners before connections, of which there can be very many. */
const tableBytesMax = 64 * 1024;
const listeningRow = /^ *\d+: (\w+):(\w+) \S+ 0A /gm;

/** Implements `KubeletHost.listeners`. */
export async function readListeners(podUid: string, containerId: string): Promise<readonly Listener[] | undefined> {
  // Every runtime names a container's cgroup after the container's ID.
  const [thread] = [...threadsOfPod(podUid)].flatMap(([cgroup, all]) => (cgroup.includes(containerId) ? all : []));
  if (thread === undefined) return undefined;

  // The thread can exit at any time, and the kernel may lack IPv6.
  const read = (name: string) =>
    text(createReadStream(`/proc/${thread}/net/${name}`, { end: tableBytesMax })).catch(() => "");
  const tables = (await read("tcp")) + "\n" + (await read("tcp6"));
  if (tables.trim() === "") return undefined;

  return Array.from(tables.matchAll(listeningRow), ([, address = "", port = ""]) => ({
    address: decodeAddress(address),
    port: Number.parseInt(port, 16),
  }));
}

/** The kernel prints an address as little-endian 32-bit words. */
function decodeAddress(hex: string): string {
  const value = BigInt(`0x${Buffer.from(hex, "hex").swap32().toString("hex")}`);
  return formatIp({ family: hex.length === 8 ? "IPv4" : "IPv6", value });
}
