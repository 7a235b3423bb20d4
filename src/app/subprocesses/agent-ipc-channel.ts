/** A subprocess's link to its agent: calls to the agent, and the listeners that keep serving after the agent exits. */
import { receiveFd, type SocketAddress } from "#lib/linux/io.ts";
import type { RpcChannel } from "#lib/rpc/index.ts";
import { defineComponentSlot } from "../components/component.ts";
import { type AgentMethods, fileChannelFd } from "./protocol.ts";

export const agentIpcChannel = defineComponentSlot<AgentIpcChannel>("agent-link");

type Finish = () => Promise<unknown>;

export class AgentIpcChannel {
  readonly call: RpcChannel<AgentMethods>["call"];
  /** Defined only once the agent has exited. */
  #postponed: Finish[] | undefined;

  constructor(channel: Pick<RpcChannel<AgentMethods>, "call">) {
    this.call = channel.call.bind(channel);
  }

  /**
   * Returns a socket descriptor that the caller owns. `isServed` is true if an earlier process may still be serving the
   * socket.
   */
  async openSocket(address: SocketAddress): Promise<{ readonly fd: number; readonly isServed: boolean }> {
    const isServed = await this.call("openSocket", address);
    return { fd: receiveFd(fileChannelFd), isServed };
  }

  /**
   * Called by a stopping component with the function that shuts down its listeners. If the agent has exited, the
   * shutdown is postponed until a successor takes over.
   */
  async finishServing(finish: Finish): Promise<void> {
    if (this.#postponed) this.#postponed.push(finish);
    else await finish();
  }

  /** Stops the components with `stop`, and returns the shutdowns that they postponed. */
  async outlive(stop: () => Promise<void>): Promise<readonly Finish[]> {
    const postponed: Finish[] = (this.#postponed = []);
    await stop();
    return postponed;
  }
}
