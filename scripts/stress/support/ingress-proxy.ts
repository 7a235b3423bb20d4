/** Runs the HTTP proxy without a cluster. The hosts `s0.test`, `s1.test`, … route to one local port. */
import { startTestProxy, type TestProxy } from "#test/integration/ingress/test-proxy.ts";

/** Starts the proxy. `ports` holds the HTTP port and the HTTPS port. */
export async function startProxy(options: {
  readonly routes: number;
  readonly backendPort: number;
  readonly ports: readonly [number, number];
}): Promise<TestProxy> {
  const front = await startTestProxy({ at: options.ports });
  for (let index = 0; index < options.routes; index++) {
    front.service(`s${index}`, [options.backendPort]);
    front.route(`s${index}`, { host: `s${index}.test` });
  }
  return front;
}
