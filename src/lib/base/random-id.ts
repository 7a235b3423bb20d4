/** Ids of members and leases. */
import type { Random } from "./world.ts";

/** Returns a positive integer of 48 bits, which a number represents exactly. */
export function randomId(random: Random): number {
  return random.bytes(6).reduce((id, byte) => id * 256 + byte, 0) || 1;
}
