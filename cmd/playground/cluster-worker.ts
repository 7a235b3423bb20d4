/**
 * Entry point of the worker that runs one cluster. It keeps the page responsive, and its timers are not throttled in a
 * hidden tab.
 */
import { problemCatalog } from "#cmd/agent/problems.ts";
import { startCluster } from "#cmd/library/browser.ts";
import { problemReporter } from "#features/health/cli/problem-report.ts";
import { webPlatformDefaults } from "#lab/library/platforms/web-parts.ts";
import {
  type ApiClient,
  type PlaygroundEngine,
  type SessionListener,
  PlaygroundSession,
} from "#playground/engine/index.ts";
import { openPortChannel } from "#playground/port-channel.ts";

const started = Promise.withResolvers<PlaygroundSession>();

const engine: PlaygroundEngine = {
  async start(scenario) {
    started.resolve(
      await PlaygroundSession.start({
        startCluster,
        reportProblems: problemReporter(problemCatalog),
        realClock: webPlatformDefaults.realClock,
        scenario,
        page,
      }),
    );
  },
  run: async (...values) => (await started.promise).run(...values),
  act: async (action) => (await started.promise).act(action),
  share: async () => (await started.promise).share(),
  receiveFromScript: (message) => void started.promise.then((session) => session.receiveFromScript(message)),
};

const channel = openPortChannel<SessionListener>(globalThis as never, engine);

/** Turns each Page method into a fire-and-forget call. */
const page = new Proxy({} as SessionListener, {
  get:
    (_, name: keyof SessionListener) =>
    (...values: Parameters<SessionListener[keyof SessionListener]>) =>
      void channel.call(name, ...values),
});

// The editor and the dashboard each send a port for their API requests.
addEventListener("message", ({ ports: [port] }: MessageEvent) => {
  if (port !== undefined) void serveApi(port);
});

async function serveApi(port: NonNullable<MessageEvent["ports"][number]>): Promise<void> {
  const api = (await started.promise).serveApi({ onSocket: (...values) => void client.call("onSocket", ...values) });
  const client = openPortChannel<ApiClient>(port, api);
}
