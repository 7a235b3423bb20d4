import type { Encryption } from "#apiserver/encryption/index.ts";
import type { MemberInfo } from "#cluster/membership/index.ts";

/**
 * Creates a key, unless an earlier rotation is still distributing one. Returns the name of the key to wait for.
 *
 * @throws Error, without a change, if there is no quorum or a server is down
 */
export async function startKeyRotation(
  encryption: Pick<Encryption, "status" | "rotate">,
  members: readonly Pick<MemberInfo, "name" | "id" | "role" | "isActive">[],
): Promise<string> {
  const down = members.filter(({ id, role, isActive }) => id !== "" && role !== "leader" && isActive !== true);
  if (down.length > 0) {
    throw new Error(
      `cannot rotate the key, because these servers are down or reach no leader: ${down.map(({ name }) => name).join(", ")}. ` +
        'Nothing was changed. Start them, or remove a lost server with "agent member remove"',
    );
  }
  const { keys } = await encryption.status();
  const newest = keys.at(-1);
  return keys.length > 1 && !newest!.isWriteKey ? newest!.name : encryption.rotate();
}
