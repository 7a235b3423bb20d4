/** Loads the engine and connects it to the cluster. */
import { clock, showToast, transport } from "#dashboard/browser/state/index.ts";
import type { ProjectHandle } from "#features/compose/api/index.ts";
import type * as Engine from "./engine.ts";
import type { ApplicationId } from "./model/applications.ts";

/** URL of the engine bundle, defined by scripts/dashboard.ts. The playground loads the engine as a chunk instead. */
declare const COMPOSE_ENGINE: string | undefined;

const importEngine = (): Promise<typeof Engine> =>
  typeof COMPOSE_ENGINE === "string" ? import(new URL(COMPOSE_ENGINE, location.origin).href) : import("./engine.ts");

/** Work continues after the user leaves the page, until this timeout. */
const workMsMax = 15 * 60_000;

export async function loadCompose() {
  const engine = await importEngine();
  const client = engine.createClient({ userAgent: "kubun-dashboard", transport });
  const handleOf = (
    projectRef: Pick<ProjectHandle, "project" | "namespace"> & Partial<Pick<ProjectHandle, "report" | "warn">>,
  ): ProjectHandle => ({
    client,
    clock,
    signal: AbortSignal.timeout(workMsMax),
    report() {},
    warn() {},
    ...projectRef,
  });
  return { ...engine, handleOf };
}

export async function loadReleaseOperations(
  { origin, name: project, namespace }: ApplicationId,
  report: ProjectHandle["report"] = () => undefined,
) {
  const { releaseOperationsOf, handleOf } = await loadCompose();
  return releaseOperationsOf(origin, handleOf({ project, namespace, report, warn: (text) => showToast(text, "busy") }));
}
