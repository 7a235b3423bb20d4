/** Only one agent may use the devices, rules and DNS address of a network namespace. */
import { mkdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { createFileDisk, DiskError } from "#store/member/index.ts";

export interface DataplaneLock {
  release(): void;
}

/**
 * Takes a lock that the kernel releases when the process exits. Returns undefined if another agent holds it. Only root
 * can open the lock file, so other users cannot block a node from starting. The file is never deleted, because another
 * agent may already have it open.
 */
export async function lockDataplane(directory = "/run/kubun"): Promise<DataplaneLock | undefined> {
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  const namespace = statSync("/proc/self/ns/net").ino;
  try {
    const lock = await createFileDisk().lock(join(directory, `network-${namespace}.lock`));
    return { release: () => void lock.release() };
  } catch (error) {
    if (error instanceof DiskError && error.type === "Locked") return undefined;
    throw error;
  }
}
