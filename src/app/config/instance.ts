/** Distinguishes a machine from a clone of its disk, which has the same keys and the same /etc/machine-id. */
import { createHash } from "node:crypto";
import { readFileSync, readlinkSync } from "node:fs";
import type { NodeConfig } from "./node-config.ts";

/**
 * Returns an ID that survives agent restarts but not a reboot. Containers share their kernel's boot ID, so the network
 * namespace and the data directory are included too.
 */
export function readInstanceId({ dataDirectory }: Pick<NodeConfig, "dataDirectory">): string {
  const input = [
    readFileSync("/proc/sys/kernel/random/boot_id", "utf8"),
    readlinkSync("/proc/self/ns/net"),
    dataDirectory,
  ];
  return createHash("sha256").update(input.join("\n")).digest("hex").slice(0, 16);
}
