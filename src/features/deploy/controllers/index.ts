/** Carries out the releases of `agent deploy`. */
import * as v from "valibot";
import { releaseOfLabel } from "#api/application/index.ts";
import { resourceReferences, undefinedIfNotFound } from "#api/client/index.ts";
import type { ProblemCatalog } from "#api/problems/index.ts";
import type { healthProblemDefinitions } from "#features/health/problems/index.ts";
import {
  deleteHistory,
  deleteObject,
  isConfig,
  isWorkload,
  listApplicationObjects,
  type ManagedApplication,
  mergePatch,
  pinsNameOf,
  planRelease,
  readApplicationState,
  ReleaseError,
  settingsNameOf,
} from "#features/releases/api/index.ts";
import {
  listOf,
  parseOrder,
  releaseSourceEntries,
  type ReleaseTool,
  type Rollout,
  shortText,
} from "#features/releases/controllers/index.ts";
import { pollDelayMs, sleep, untilAborted } from "#lib/base/index.ts";
import { declareApplication, deployApplicationOf, objectOutcomesOf, readRollout } from "../api/index.ts";

const { configMaps, deployments, secrets } = resourceReferences;

const optionalText = v.optional(shortText);
const sourceSchema = v.object({
  ...releaseSourceEntries,
  change: v.object({
    image: optionalText,
    memory: optionalText,
    port: v.optional(v.number()),
    replicas: v.optional(v.number()),
    pull: v.optional(v.boolean()),
    internal: v.optional(v.boolean()),
    args: listOf(v.string(), 2000),
    hosts: listOf(shortText),
    env: listOf(v.tuple([v.string(), v.string()]), 2000),
    volumes: listOf(v.object({ path: shortText, size: optionalText, storageClass: optionalText })),
    unset: listOf(shortText),
  }),
  pinned: v.optional(v.object({ name: shortText, reference: shortText })),
  mustBeNew: v.optional(v.boolean()),
});

/** Problems that may go away by themselves, because an image may be large and an application may start slowly. */
const curedByWaiting: ReadonlySet<string> = new Set<keyof typeof healthProblemDefinitions>([
  "PodNotStarted",
  "PodNotReady",
  "InitContainerRunning",
  "ProbeFailing",
  "HealthCheckFailing",
]);

export const deployTool =
  (loadCatalog: () => Promise<ProblemCatalog>): ReleaseTool =>
  async (handle) => {
    const application = deployApplicationOf(handle);
    const rollOut = async (rollout: Rollout, outcomes: readonly (readonly [string, string])[] = []): Promise<void> => {
      for (const workload of rollout.workloads) await rollout.write(workload);
      await adoptRecords(application);
      for (const [subject, text] of outcomes) handle.report(subject, text);
      rollout.announceStart();
      await awaitPods(application, await loadCatalog());
      const silence = await rollout.awaitRoutes(() => true);
      if (silence !== undefined) throw new ReleaseError(silence);
    };
    return {
      ...application,
      removeWorkload: (workload) => deleteObject(handle, workload),
      restore: (rollout) => rollOut(rollout),
      async planSource(given) {
        const source = parseOrder(sourceSchema, given);
        let state = await readApplicationState(application);
        const isResumed = state.history.at(-1)?.release.status === "Deploying";
        // The garbage collector may not have caught up with an earlier application of this name.
        if (!isResumed && state.history.length > 0 && !state.present.some(isWorkload)) {
          await deleteHistory(application);
          state = await readApplicationState(application);
        }
        const own = { ...source, mustBeNew: source.mustBeNew === true && !isResumed };
        const plan = await planRelease(application, state, await declareApplication(application, state, own));
        return { plan, rollOut: (rollout) => rollOut(rollout, objectOutcomesOf(plan)) };
      },
    };
  };

/** @throws ReleaseError if the newest pods have a problem that waiting will not fix */
async function awaitPods(application: ManagedApplication, catalog: ProblemCatalog): Promise<void> {
  const { clock, signal, warn } = application;
  for (const startMs = clock.now(); ;) {
    const { deployment, pods, problems } = await readRollout(application, catalog);
    const { replicas = 0, updatedReplicas = 0, availableReplicas = 0 } = deployment.status ?? {};
    if (pods && [replicas, updatedReplicas, availableReplicas].every((count) => count === deployment.spec.replicas))
      return;
    for (const problem of problems) {
      const { what, remedy } = catalog.explain(problem);
      if (!curedByWaiting.has(problem.code)) throw new ReleaseError(`${what} ${remedy}`);
      warn(["still waiting.", what, problem.detail, remedy].filter(Boolean).join(" "));
    }
    await untilAborted(sleep(clock, Math.min(1000, pollDelayMs(30, clock.now() - startMs))), signal);
    await application.awaitChange?.();
  }
}

/** Makes the Deployment the owner of the records and variables, so that they go away however it is deleted. */
async function adoptRecords(application: ManagedApplication): Promise<void> {
  const { client, namespace, name } = application;
  const [deployment, records, objects] = await Promise.all([
    client.get(deployments, { namespace, name }),
    client.list(configMaps, { namespace, labelSelector: `${releaseOfLabel}=${application.application}` }),
    listApplicationObjects(application),
  ]);
  const orphans = [...records.items, ...objects.filter(isConfig)].filter(({ metadata }) => !metadata.ownerReferences);
  const others = [
    { kind: configMaps.kind, metadata: pinsNameOf(application) },
    { kind: secrets.kind, metadata: settingsNameOf(application) },
  ];
  const ownerReferences = [{ apiVersion: "apps/v1", kind: "Deployment", name, uid: deployment.metadata.uid }];
  for (const each of [...orphans, ...others])
    await undefinedIfNotFound(mergePatch(application, each, { metadata: { ownerReferences } }));
}
