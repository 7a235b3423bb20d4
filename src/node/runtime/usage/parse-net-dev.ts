/** Parses `/proc/net/dev` into traffic counters by device. */
import type { NetworkUsage, TrafficCount } from "./types.ts";

export function parseNetDev(text: string): ReadonlyMap<string, NetworkUsage> {
  const devices = new Map<string, NetworkUsage>();
  for (const line of text.split("\n")) {
    const colon = line.indexOf(":");
    if (colon < 0) continue;
    const device = line.slice(0, colon).trim();
    const numbers = line
      .slice(colon + 1)
      .trim()
      .split(/\s+/)
      .map(Number);
    devices.set(device, { device, received: trafficAt(numbers, 0), sent: trafficAt(numbers, 8) });
  }
  return devices;
}

function trafficAt(numbers: readonly number[], start: number): TrafficCount {
  const [bytes = 0, packets = 0, errors = 0, dropped = 0] = numbers.slice(start, start + 4);
  return { bytes, packets, errors, dropped };
}

/** Derives the counters for the pod's end of a veth pair from those of the host's end. */
export const vethPeerUsage = ({ received, sent }: NetworkUsage, device: string): NetworkUsage => ({
  device,
  received: sent,
  sent: received,
});
