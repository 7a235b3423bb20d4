import type { Application } from "#api/application/index.ts";
import { showToast } from "#dashboard/browser/state/index.ts";
import { loadCompose } from "#features/compose/ui/load-engine.ts";
import type * as Engine from "./engine.ts";
import type { ApplicationId } from "./model/applications.ts";

/** If it is defined, `loadCompose` loads the bundle of ./engine.ts. */
declare const COMPOSE_ENGINE: string | undefined;

export async function loadReleaseOperations({ origin, name: project, namespace }: ApplicationId) {
  const compose = await loadCompose();
  const engine =
    typeof COMPOSE_ENGINE === "string" ? (compose as typeof compose & typeof Engine) : await import("./engine.ts");
  return engine.releaseOperationsOf(
    origin,
    compose.handleOf({ project, namespace, warn: (text) => showToast(text, "busy") }),
  );
}

/** Resolves once the objects exist. The leader records the release's outcome. */
export async function deployNewApplication(application: Application, namespace: string): Promise<void> {
  const operations = await loadReleaseOperations({ origin: "deploy", name: application.name, namespace });
  await operations.create(application, { waits: false, timeoutMs: 5 * 60_000 });
}
