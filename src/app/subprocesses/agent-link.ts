/** What the components of a subprocess get from their agent, and what they leave running when it is gone. */
import { receiveFile, type SocketAddress } from "#lib/linux/io.ts";
import type { Channel } from "#lib/rpc/index.ts";
import { defineSlot } from "../components/component.ts";
import { type AgentMethods, fileChannelFd } from "./protocol.ts";

export const agentLink = defineSlot<AgentLink>("the link to the agent");

type Finish = () => Promise<unknown>;

export class AgentLink {
  readonly call: Channel<AgentMethods>["call"];
  /** The list exists from the moment at which the agent has gone. */
  #postponed: Finish[] | undefined;

  constructor(channel: Pick<Channel<AgentMethods>, "call">) {
    this.call = channel.call.bind(channel);
  }

  /** Resolves with a descriptor, which the caller owns. `isServed` says that an earlier process may still serve the socket. */
  async openSocket(address: SocketAddress): Promise<{ readonly fd: number; readonly isServed: boolean }> {
    const isServed = await this.call("openSocket", address);
    return { fd: receiveFile(fileChannelFd), isServed };
  }

  /** A component that stops calls this with the end of its serving. If its agent has gone, that waits for a successor. */
  async finishServing(finish: Finish): Promise<void> {
    if (this.#postponed) this.#postponed.push(finish);
    else await finish();
  }

  /** Stops the components with `stop`, and resolves with what they have postponed. */
  async outlive(stop: () => Promise<void>): Promise<readonly Finish[]> {
    const postponed: Finish[] = (this.#postponed = []);
    await stop();
    return postponed;
  }
}
