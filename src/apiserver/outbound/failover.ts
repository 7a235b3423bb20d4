import type { Random } from "#lib/base/index.ts";
import { describeDialError, isConnectFailure } from "./failure.ts";
import type { OutboundTarget } from "./target.ts";

/**
 * Sends to a random address, and tries the next if the connection is refused. Rejects with the message of Go's HTTP
 * client.
 */
export async function sendWithFailover<T>(
  of: { readonly random: Random; readonly target: OutboundTarget; readonly addresses: readonly string[] },
  send: (address: string) => Promise<T>,
): Promise<T> {
  const { random, target, addresses } = of;
  const first = Math.floor(random.float() * addresses.length);
  for (let tries = 1; ; tries++) {
    const address = addresses[(first + tries) % addresses.length]!;
    try {
      return await send(address);
    } catch (error) {
      if (isConnectFailure(error) && tries < addresses.length) continue;
      throw new Error(describeDialError(error, { address, serverName: target.serverName }), { cause: error });
    }
  }
}
