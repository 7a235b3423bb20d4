/** Carries out the releases of Compose projects. */
import { findObject, planRelease, readApplicationState } from "#features/releases/api/index.ts";
import type { ReleaseTool, Rollout } from "#features/releases/controllers/index.ts";
import type { Workload } from "../api/convert/workload.ts";
import { composeServiceOf } from "../api/names.ts";
import { composeApplicationOf } from "../api/run/application.ts";
import { includeInBackups } from "./backup-rules.ts";
import { declareProject, warnOfReplacedRelease } from "../api/run/declare.ts";
import { type ProjectHandle, ProjectObserver, takeProjectSnapshot } from "../api/run/observer.ts";
import { awaitRemovedWorkloads, removeWorkload } from "../api/run/workloads.ts";
import { diagnosePods } from "../problems/diagnose.ts";
import { restoreWorkloads } from "./restore.ts";
import { parseProjectSource } from "./source.ts";
import { Starter } from "./starter.ts";
import type { RolloutOperation } from "./verify.ts";

export const composeTool: ReleaseTool = async (context) => {
  const handle: ProjectHandle = { ...context, project: context.name, diagnose: diagnosePods };
  const application = composeApplicationOf(handle);
  const observer = new ProjectObserver(handle);
  let timeoutSeconds: number | undefined;
  const begin = async (isResumed = false): Promise<Omit<RolloutOperation, "rollout">> => {
    const before = await takeProjectSnapshot(handle);
    // The pods of a node that is lost during the release, such as the former leader, get time to move.
    return {
      handle,
      observer,
      timeoutSeconds,
      before,
      nodePatienceMs: isResumed || before.silentNodes.length === 0 ? 120_000 : 0,
    };
  };
  const beginRollout = async (rollout: Rollout): Promise<RolloutOperation> => {
    const operation = await begin(rollout.isResumed);
    return { ...((await awaitRemovedWorkloads(operation)) ? await begin(rollout.isResumed) : operation), rollout };
  };
  return {
    ...application,
    async removeWorkload(workload) {
      await removeWorkload(await begin(), workload as Workload);
      handle.report(composeServiceOf(workload)!, "Removed");
    },
    restore: async (rollout, tasks) => restoreWorkloads(await beginRollout(rollout), tasks),
    async planSource(given) {
      const source = parseProjectSource(given);
      const { options } = source;
      const conversion = { ...source, services: new Map(source.services) };
      ({ timeoutSeconds } = options);
      const state = await readApplicationState(application);
      const plan = await planRelease(application, state, await declareProject(handle, state, conversion, options));
      if (plan.changes.length > 0) warnOfReplacedRelease(handle, state.history.at(-1)?.release, options.source);
      let starter: Starter | undefined;
      return {
        plan,
        async rollOut(rollout) {
          const names = [...options.services, ...(options.prepared ?? [])].filter(
            (name) =>
              findObject(plan.written, conversion.services.get(name)!.workload) || options.prepared?.includes(name),
          );
          await includeInBackups(handle, [
            ...new Set(names.flatMap((name) => conversion.services.get(name)!.savedPaths)),
          ]);
          starter = new Starter({ ...(await beginRollout(rollout)), conversion, options, present: state.present });
          await starter.startAll();
        },
        monitor: () => starter!.monitor(),
        rollsBack: () => starter?.rollsBack ?? false,
        unfinishedTasks: () => starter?.unfinishedTasks ?? [],
      };
    },
  };
};
