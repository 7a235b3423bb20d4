import { type Client, reviewCurrentUser } from "#api/client/index.ts";
import type { Clock } from "#lib/base/index.ts";

/** An application in a cluster, and the means to operate on it. */
export interface ReleaseContext {
  readonly client: Client;
  readonly clock: Pick<Clock, "after" | "now">;
  readonly signal: AbortSignal;
  readonly warn: (text: string) => void;
  /** Only on the leader. Waits a moment, unless a pod of the namespace has changed since the last call, or `isDue`. */
  readonly awaitChange?: (isDue?: () => boolean) => Promise<void>;
  readonly namespace: string;
  /** Identifies the application in its namespace, as in `compose-shop`. It must be a DNS label. */
  readonly application: string;
}

/** Its message is meant for the user. */
export class ReleaseError extends Error {
  override readonly name = "ReleaseError";
}

/** Returns the name by which the API server knows the client's user. */
export async function readUserName(client: Client): Promise<string> {
  return (await reviewCurrentUser(client)).status!.userInfo!.username!;
}
