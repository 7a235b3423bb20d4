/**
 * In a pod with a user namespace (`hostUsers: false`), UID 0 is an unprivileged user on the node (KEP-127).
 *
 * On disk, volume and image files keep the IDs that the container sees, and ID-mapped mounts translate them. Only a
 * container's changed files are stored with host IDs.
 */
import { CLONE } from "#lib/linux/index.ts";
import { step, type SyscallStep } from "./steps.ts";

export interface UserNamespace {
  readonly namespace: number;
  /** The host ID that UID 0 and GID 0 map to. IDs up to 65,535 follow consecutively. */
  readonly hostId: number;
}

export const idsPerSandbox = 65_536;

/**
 * The start of the range below 2^31 that systemd's UID documentation leaves unused. Distributions allocate lower IDs
 * for human users and for systemd.
 */
const firstId = 0x7000_0000;
const blocks = (0x8000_0000 - firstId) / idsPerSandbox;

/**
 * Returns the first ID of a free block, or undefined if there is none. Searches from `last`, to delay the reuse of IDs.
 */
export function nextHostId(taken: ReadonlySet<number>, last: number | undefined): number | undefined {
  const start = last === undefined ? 0 : (last - firstId) / idsPerSandbox + 1;
  for (let index = 0; index < blocks; index++) {
    const id = firstId + ((start + index) % blocks) * idsPerSandbox;
    if (!taken.has(id)) return id;
  }
  return undefined;
}

/** Returns a line of /proc/<pid>/uid_map and gid_map. */
export const idMap = (hostId: number): string => `0 ${hostId} ${idsPerSandbox}\n`;

/** Enters the user namespace and becomes root in it. */
export function enterUserNamespace({ namespace }: UserNamespace): readonly SyscallStep[] {
  return [step("setns", "enter user namespace", [namespace, CLONE.NEWUSER]), ...becomeRoot];
}

/** Steps for a process that has just entered a user namespace and still has its host IDs. */
export const becomeRoot: readonly SyscallStep[] = [
  step("setgroups", "leave the groups of the host", [0, 0]),
  step("setresgid", "become group 0", [0, 0, 0]),
  step("setresuid", "become user 0", [0, 0, 0]),
];
