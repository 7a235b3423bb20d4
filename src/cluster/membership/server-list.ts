/**
 * Polls a server for what a worker needs to know, since it has no replica of the store: the servers, its role,
 * the cluster format, upgrades and credential rotations.
 */
import type { Client } from "#api/client/index.ts";
import { isReason } from "#api/index.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import { type Cancel, clusterFormats, repeat, type World } from "#lib/base/index.ts";
import { readJsonResponse } from "#lib/base/schema/index.ts";
import {
  clusterApiPaths,
  type NodeFormats,
  nodeFormatsQuery,
  type Promotion,
  type RotationNotice,
  type ServerAddress,
  serverListSchema,
} from "#store/cluster/index.ts";
import { promotionFormat } from "./formats.ts";
import { rejoinAdvice } from "./join-client.ts";

export interface ServerListOptions {
  readonly world: Pick<World, "clock" | "log">;
  readonly nodeName: string;
  readonly periodMs: number;
  /** The client acts as this node. */
  readonly client: Client;
  /** Called after every poll, even if the servers are unchanged. */
  readonly onServers: (servers: readonly ServerAddress[], clusterId: string) => void;
  /** Returns what this node reports with each poll. */
  readonly formats: () => NodeFormats | undefined;
  /** Called after every poll. */
  readonly onClusterFormat: (format: number) => void;
  readonly onUpgrade: () => void;
  /** Called after every poll. */
  readonly onRotationNotice: (notice: RotationNotice) => void;
  /** Called once, when the leader has promoted this node to a server. Polling then stops. */
  readonly onPromoted: (promotion: Promotion) => void;
}

const removal = `the cluster does not know this node any more; ${rejoinAdvice}`;

export class ServerListWatcher {
  readonly #options: ServerListOptions;
  readonly #cancel: Cancel;
  #state: "member" | "removed" | "stopped" = "member";

  constructor(options: ServerListOptions) {
    this.#options = options;
    this.#cancel = repeat(options.world.clock, options.periodMs, () => this.#ask());
  }

  /** Present while the servers reject this node. */
  get problem(): ComponentProblem | undefined {
    return this.#state === "removed" ? { code: "NodeRemoved" } : undefined;
  }

  stop(): void {
    this.#state = "stopped";
    this.#cancel();
  }

  async #ask(): Promise<void> {
    const { client, nodeName, formats, onServers, onClusterFormat, onUpgrade, onRotationNotice } = this.#options;
    try {
      const response = await client.raw(clusterApiPaths.servers + nodeFormatsQuery(formats()));
      const { servers, role, isUpgrading, clusterId, clusterFormat, ...notice } = await readJsonResponse(
        serverListSchema,
        response,
        "the server",
      );
      if (this.#state === "stopped") return;
      this.#state = "member";
      // Without this filter, a newly promoted worker would forward connections to itself.
      onServers(
        servers.filter(({ name }) => name !== nodeName),
        clusterId,
      );
      onClusterFormat(clusterFormat ?? clusterFormats.min);
      if (isUpgrading) onUpgrade();
      onRotationNotice(notice);
      if (role === "server") await this.#becomeServer();
    } catch (error) {
      this.#report(error);
    }
  }

  #report(error: unknown): void {
    const { log } = this.#options.world;
    if (this.#state === "stopped") return;
    if (!isReason(error, "Unauthorized")) return log.debug("failed to refresh the server list", { error });
    if (this.#state === "member") log.error(removal);
    this.#state = "removed";
  }

  async #becomeServer(): Promise<void> {
    const { world, client, onPromoted } = this.#options;
    const answer = await client.raw(clusterApiPaths.promotion, { method: "POST" });
    onPromoted(promotionFormat.unpack(new Uint8Array(await answer.arrayBuffer())));
    world.log.info("promoted to server");
    this.stop();
  }
}
