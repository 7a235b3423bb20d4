import type { Client } from "#api/client/index.ts";
import type { AdminTarget } from "#app/index.ts";
import type { Consent, Io } from "#cli/index.ts";

/** What each step works with. */
export interface RotationContext extends Consent {
  readonly io: Io;
  /** This server's admin socket. */
  readonly agent: AdminTarget;
  /** Connects with this server's admin kubeconfig, which the rotation replaces. */
  readonly connect: () => Promise<Client>;
}
