/** Only one agent may use the devices, rules and DNS address of a network namespace. */
import { mkdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { createFileDisk, DiskError } from "#store/member/index.ts";

export interface Claim {
  release(): void;
}

/**
 * Takes a lock that the kernel removes with its process. Only root can open its file, so no other user can keep a node
 * from starting. The file stays, because another agent may have opened it already. Resolves with undefined if another
 * agent has the claim.
 */
export async function claimDataplane(folder = "/run/kubun"): Promise<Claim | undefined> {
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const namespace = statSync("/proc/self/ns/net").ino;
  try {
    const lock = await createFileDisk().lock(join(folder, `network-${namespace}.lock`));
    return { release: () => void lock.release() };
  } catch (error) {
    if (error instanceof DiskError && error.type === "Locked") return undefined;
    throw error;
  }
}
