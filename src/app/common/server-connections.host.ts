/**
 * Checks that this node can open new connections to each server. If a firewall drops only new connections, established
 * ones keep working, and the node looks healthy until its next restart.
 */
import type { ComponentProblem } from "#api/problems/index.ts";
import { joinHostPort, repeat } from "#lib/base/index.ts";
import { tryConnect } from "../checks/try-connect.ts";
import { defineHostComponent, startedComponent } from "../components/component.ts";
import { connectionTimingsOf } from "../config/network/connection-timings.ts";
import { nodeIdentity } from "./node.ts";
import { reverseTunnels } from "./reverse-tunnels.host.ts";

const roundMs = 3_000;
const failuresMin = 3;

export const serverConnections = defineHostComponent({
  name: "server-connection-check",
  runsIn: "agent",
  needs: { identity: nodeIdentity, tunnels: reverseTunnels },
  onError: "restart",
  start({ world: { clock }, config, identity, tunnels }) {
    const { measureMsMax: periodMs, connectMs } = connectionTimingsOf(config);
    // A server without an open tunnel is down or unreachable, which is reported elsewhere.
    const liveServers = () =>
      identity.cluster.servers.filter(({ name }) => tunnels.clients.get(name)?.state === "open");
    let failures: ReadonlyMap<string, number> = new Map();
    let checkedMs = clock.monotonicMs();
    const cancel = repeat(clock, roundMs, async () => {
      if (failures.size === 0 && clock.monotonicMs() - checkedMs < periodMs) return;
      checkedMs = clock.monotonicMs();
      const servers = liveServers();
      const answers = await Promise.all(servers.map((server) => tryConnect(server, 2 * connectMs)));
      const failed = servers.filter((_, index) => answers[index] !== "accepted");
      failures = new Map(failed.map(({ name }) => [name, (failures.get(name) ?? 0) + 1]));
    });
    const problems = (): readonly ComponentProblem[] =>
      liveServers()
        .filter(({ name }) => (failures.get(name) ?? 0) >= failuresMin)
        .map(({ name, address, port }) => ({
          code: "ServerPortBlocked",
          detail: `existing connections to ${name} work, but new connections to ${joinHostPort(address, port)} fail`,
          remedy: `Allow TCP port ${port} from ${config.nodeName} to ${name}. Check the firewalls on both machines.`,
        }));
    return startedComponent(problems, cancel);
  },
  health: (problems) => problems(),
});
