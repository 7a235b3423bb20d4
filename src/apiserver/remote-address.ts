/** The connections on which requests come. Only the listener knows them; requests of this process have none. */
export interface ClientConnection {
  readonly address: string;
  /** Returns the descriptor of the socket, while that is open. */
  readonly fd: () => number | undefined;
  /** Lifts the limits for unauthenticated clients from the connection. */
  readonly trust: () => void;
}

const connections = new WeakMap<Request, ClientConnection>();

export function setConnection(request: Request, connection: ClientConnection): void {
  connections.set(request, connection);
}

export const connectionOf = (request: Request): ClientConnection | undefined => connections.get(request);

export const remoteAddressOf = (request: Request): string | undefined => connectionOf(request)?.address;
