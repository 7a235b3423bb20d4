/** The context of one agent run on a machine, from boot to power loss. */
import type { Client } from "#api/client/index.ts";
import type { ApiServer } from "#apiserver/index.ts";
import type { LocalCaller } from "#app/public.ts";
import type { SimProcess } from "#lab/sim/index.ts";
import type { World } from "#lib/base/index.ts";
import type { KubeletHost } from "#node/kubelet/index.ts";
import type { Runtime } from "#node/runtime/index.ts";
import type { Disk } from "#store/member/index.ts";
import type { NodeOptions } from "../types.ts";
import type { Network } from "./network.ts";
import type { Peer, SimulationContext } from "./context.ts";

export interface BootContext {
  readonly process: SimProcess;
  /** Its timers are canceled when the run ends. */
  readonly world: World;
  readonly machine: Peer;
  readonly options: NodeOptions;
  readonly surroundings: SimulationContext;
  readonly network: Network;
  readonly disk: Disk;
  readonly host: KubeletHost;
  readonly runtime: Runtime;
  /** Without `api`, components on a server call the local API server, and components on a worker call any server. */
  readonly clientFor: (caller: LocalCaller, api?: Pick<ApiServer, "handle">) => Client;
}
