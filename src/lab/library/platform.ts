/** What the library needs of the JavaScript runtime. `platforms/` has one implementation for each. */
import type { ApiServer, OutboundTransport } from "#apiserver/index.ts";
import type { ControllerOptions } from "#control/controllers/index.ts";
import type { Clock } from "#lib/base/index.ts";
import type { Listener } from "./types.ts";

export interface Platform {
  readonly realClock: Clock;
  /** Calls back in a later turn of the event loop, when all promise callbacks have run. */
  readonly nextTurn: (callback: () => void) => void;
  readonly randomSeed: () => number;
  readonly createCredentials: () => Promise<Credentials>;
  readonly warn: (message: string) => void;
  /** The API server reaches webhooks outside of the cluster through this transport. */
  readonly outside?: OutboundTransport;
  readonly listen?: (api: Pick<ApiServer, "handle" | "upgrade">, port: number) => Promise<Listener & AsyncDisposable>;
}

/** Keys never come from the seed, because a port of the cluster trusts them. */
export interface Credentials extends Pick<ControllerOptions, "rootCa" | "certificateSigner"> {
  /** This pair signs the tokens of ServiceAccounts. Both are PEM. */
  readonly tokenKeys: { readonly privateKeyPem: string; readonly publicKeyPem: string };
}
