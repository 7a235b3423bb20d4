import { RpcChannel, type RpcFunctions } from "#lib/rpc/index.ts";

interface Port extends EventTarget {
  postMessage(message: unknown): void;
  start?(): void;
}

/** Connects a Channel to a worker or a port. Messages that only transfer a port are left to other listeners. */
export function openPortChannel<Remote extends RpcFunctions<Remote>>(
  port: Port,
  functions: object,
): RpcChannel<Remote> {
  const channel = new RpcChannel<Remote>({ post: (message) => port.postMessage(message), functions });
  port.addEventListener("message", (event) => {
    const { data, ports } = event as MessageEvent;
    if (ports.length === 0) channel.receive(data);
  });
  port.start?.();
  return channel;
}
