/**
 * kube-proxy's health and proxy mode endpoints. They are unauthenticated, so they are opened only with
 * `--proxy-health-address`.
 */
import { joinHostPort, repeat } from "#lib/base/index.ts";
import { serveStatus } from "#lib/http/io.ts";
import { respondWithStatus, PortConflicts } from "#node/proxy/index.ts";
import { defineComponent, startedComponent, whileRunning } from "../../components/component.ts";
import { serviceProxy, sharedNodes } from "./proxy.ts";

const retryMs = 10_000;

export const proxyStatus = defineComponent({
  name: "proxy-health-port",
  runsIn: "services",
  isEnabled: ({ disabled, proxyHealthAddress }) => !disabled.has("proxy") && proxyHealthAddress !== undefined,
  needs: { running: whileRunning(serviceProxy), nodes: sharedNodes },
  onError: "log",
  async start({ world, config, running, nodes }) {
    const respond = ({ url }: Request): Response =>
      respondWithStatus(URL.parse(url, "http://proxy")?.pathname ?? "", {
        nowMs: world.clock.now(),
        updatedAtMs: running.current()?.proxy.updatedAtMs,
        mode: running.current()?.mode,
        node: nodes.get(config.nodeName),
      });
    const stack = new AsyncDisposableStack();
    const taken = new PortConflicts(world.log, "correct --proxy-health-address");
    for (const at of [
      { hostname: config.proxyHealthAddress!, port: 10256 },
      { hostname: "127.0.0.1", port: 10249 },
    ]) {
      const port = joinHostPort(at.hostname, at.port);
      const open = (): void => {
        const server = serveStatus({ ...at, log: world.log, respond });
        stack.defer(() => server.close());
      };
      await taken.attempt(port, { port, open });
    }
    stack.defer(repeat(world.clock, retryMs, () => taken.tryAgain()));
    return startedComponent(taken, stack);
  },
  health: ({ problems }) => problems,
});
