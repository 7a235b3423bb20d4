/** What a composition root passes to a server: its component lists, and what features add to the core components. */
import type { Client } from "#api/client/index.ts";
import type { ProblemCatalog } from "#api/problems/index.ts";
import type { ApiServerExtensions, ApiServerOptions } from "#apiserver/index.ts";
import type { ClusterApiOptions } from "#cluster/api/index.ts";
import type { ControllerSet } from "#control/controllers/index.ts";
import { type ComponentList, defineComponentSlot } from "../components/component.ts";
import type { NodeConfig } from "../config/node-config.ts";

export interface ControlPlaneComposition {
  readonly additions: ApiServerExtensions;
  readonly controllers: ControllerSet;
}

export interface ServerComposition extends ControlPlaneComposition {
  readonly components: ComponentList;
  /** These run only while the server is the leader. */
  readonly leaderComponents: ComponentList;
  /** These keep pods running while a starting server waits for a quorum. */
  readonly offlineComponents: ComponentList;
  /** Returns the options of feature controllers that also apply in the simulation. */
  readonly controllerOptions: (config: NodeConfig) => object;
}

export const serverComposition = defineComponentSlot<ServerComposition>("server-composition");

/** What features add only on a real machine. */
export interface HostExtensions
  extends Pick<ApiServerOptions, "mountedApis">, Pick<ClusterApiOptions, "findLeaveBlockers"> {
  readonly problemCatalog: ProblemCatalog;
  /** Returns additions to the API server's `/metrics`, in the Prometheus text format. */
  formatMetrics(administrator: Client): Promise<readonly string[]>;
  /** Called whenever the controllers start. The client can write only during this leader's term. */
  controllerOptions(administrator: Client): object;
}

export const hostExtensions = defineComponentSlot<HostExtensions>("host-extensions");
