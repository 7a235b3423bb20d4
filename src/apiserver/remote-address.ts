import type { OpenExchange } from "#lib/http/index.ts";

/** The connection that a request arrived on. Only the listener sets it; in-process requests have none. */
export interface ClientConnection {
  readonly address: string;
  /** Returns the socket's file descriptor while it is open. */
  readonly fd: () => number | undefined;
  /** Removes the limits for unauthenticated clients from the connection. */
  readonly trust: () => void;
  /** Closes the connection once its current requests have finished. */
  readonly shutDown: () => void;
}

const origins = new WeakMap<Request, { readonly connection: ClientConnection; readonly exchange: OpenExchange }>();

export function setConnection(request: Request, connection: ClientConnection, exchange: OpenExchange): void {
  origins.set(request, { connection, exchange });
}

export const connectionOf = (request: Request): ClientConnection | undefined => origins.get(request)?.connection;

export const httpExchangeOf = (request: Request): OpenExchange | undefined => origins.get(request)?.exchange;

export const remoteAddressOf = (request: Request): string | undefined => connectionOf(request)?.address;
