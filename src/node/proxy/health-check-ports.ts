/** Listens on the health check ports of Services. */
import type { Logger } from "#lib/base/index.ts";
import { type RequestServer, serveStatus } from "#lib/http/io.ts";
import { healthCheckResponse, type HealthCheck, type HealthCheckServer } from "./health-check.ts";
import { PortConflicts } from "./port-conflicts.ts";

interface Listening {
  check: HealthCheck;
  readonly server: RequestServer;
}

export class HealthCheckPorts implements HealthCheckServer {
  readonly takenPorts: PortConflicts;
  /** Keyed by Service key. */
  readonly #listening = new Map<string, Listening>();
  readonly #log: Logger;
  #isProxyHealthy = true;

  constructor(log: Logger) {
    this.#log = log;
    this.takenPorts = new PortConflicts(log);
  }

  set(service: string, check: HealthCheck | undefined): void {
    const present = this.#listening.get(service);
    if (present && check && present.check.port === check.port) {
      present.check = check;
      return;
    }
    this.#close(service);
    if (check === undefined) return;
    const port = `the health check port ${check.port} of ${service}`;
    void this.takenPorts.attempt(service, { port, open: () => this.#listen(service, check) });
  }

  setProxyHealthy(isHealthy: boolean): void {
    this.#isProxyHealthy = isHealthy;
  }

  close(): void {
    this.takenPorts.forget(() => true);
    for (const service of [...this.#listening.keys()]) this.#close(service);
  }

  #listen(service: string, check: HealthCheck): void {
    const server = serveStatus({
      port: check.port,
      log: this.#log,
      respond: () => {
        const current = this.#listening.get(service);
        if (current === undefined) return new Response(null, { status: 404 });
        const { body, ...rest } = healthCheckResponse(current.check, this.#isProxyHealthy);
        return new Response(body, rest);
      },
    });
    this.#listening.set(service, { check, server });
  }

  #close(service: string): void {
    void this.#listening.get(service)?.server.close();
    this.#listening.delete(service);
    this.takenPorts.forget((key) => key === service);
  }
}
