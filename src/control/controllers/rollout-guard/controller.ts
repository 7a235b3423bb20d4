/**
 * Runs canary analysis for guarded Deployments: advances a healthy new revision step by step, and rolls back a failing
 * one.
 */
import { resourceReferences } from "#api/client/index.ts";
import { keyOf, type Manifest, rolloutGuardOf, serviceTraffic } from "#api/index.ts";
import type { Deployment, ReplicaSet } from "#api/types/apps.v1.ts";
import { defineController, eventPermission, watch } from "../controller.ts";
import { type CanaryAnalysis, canaryAnalysisOf, analysisStateOf } from "../deployment/canary-analysis.ts";
import { revisionOf, sortRevisions, analysisAnnotation, withoutTemplateHash } from "../deployment/revisions.ts";
import { GuardedDeployments, ServiceTrafficHistory } from "../service-traffic/index.ts";
import { isCanaryStepAvailable, decideCanaryStep, type AnalysisDecision } from "./plan.ts";

const { deployments: deploymentResource, replicaSets: replicaSetResource } = resourceReferences;

/** Monotonic timestamps for the step being observed. They are kept in memory, so a new leader restarts the step. */
interface Observation {
  readonly step: string;
  readonly beginMs: number;
  readonly availableMs: number | undefined;
}

export const rolloutGuard = defineController({
  name: "rollout-guard",
  for: deploymentResource,
  filter: (deployment) => rolloutGuardOf(deployment) !== undefined,
  concurrency: 5,
  permissions: [{ apiGroups: ["apps"], resources: ["deployments", "replicasets"], verbs: ["update"] }, eventPermission],
  setUp({ client, world, informers, recorder }) {
    const guarded = new GuardedDeployments(informers);
    const reports = informers.informer(serviceTraffic);
    const traffic = new ServiceTrafficHistory(reports, world.clock);
    const observations = new Map<string, Observation>();

    function observe(key: string, deployment: Deployment, analysis: CanaryAnalysis): AnalysisDecision {
      const nowMs = world.clock.monotonicMs();
      const step = `${analysis.replicaSet.metadata.uid}/${revisionOf(analysis.replicaSet)}/${analysis.step}`;
      const known = observations.get(key)?.step === step ? observations.get(key) : undefined;
      const beginMs = known?.beginMs ?? nowMs;
      const availableMs = isCanaryStepAvailable(deployment, analysis) ? (known?.availableMs ?? nowMs) : undefined;
      observations.set(key, { step, beginMs, availableMs });
      const services = guarded.servicesOf(deployment);
      return decideCanaryStep({
        deployment,
        analysis,
        inStep: traffic.sum(services, beginMs),
        recent: traffic.sum(services),
        availableForMs: availableMs === undefined ? undefined : nowMs - availableMs,
      });
    }

    function mark(replicaSet: Manifest<ReplicaSet>, state: string | undefined): Promise<Manifest<ReplicaSet>> {
      const { [analysisAnnotation]: _, ...others } = replicaSet.metadata.annotations ?? {};
      const annotations = state === undefined ? others : { ...others, [analysisAnnotation]: state };
      return client.update(replicaSetResource, { ...replicaSet, metadata: { ...replicaSet.metadata, annotations } });
    }

    async function carryOut(
      deployment: Deployment,
      { replicaSet, fallback, step }: CanaryAnalysis,
      decision: AnalysisDecision,
    ) {
      const name = `Revision ${revisionOf(replicaSet)}`;
      if (decision.type === "advance") {
        await mark(replicaSet, `step-${decision.step}`);
        recorder.event(deployment, {
          type: "Normal",
          reason: "CanaryAdvanced",
          message: `${name} ${decision.message}`,
        });
      } else if (decision.type === "pass") {
        await mark(replicaSet, undefined);
        recorder.event(deployment, { type: "Normal", reason: "RolloutVerified", message: `${name} works` });
      } else if (decision.type === "roll back") {
        if (step !== "failed") {
          await mark(replicaSet, "failed");
          const message = `${name} is replaced by revision ${revisionOf(fallback)}, because ${decision.why}`;
          recorder.event(deployment, { type: "Warning", reason: "RolledBack", message });
        }
        const spec = { ...deployment.spec, template: withoutTemplateHash(fallback.spec?.template) };
        await client.update(deploymentResource, { ...deployment, spec });
      }
    }

    return {
      watches: [
        watch(guarded.replicaSets, (replicaSet) => guarded.ownerOf(replicaSet).map(keyOf)),
        watch(reports, (each) => (each.spec.canary ? guarded.behind(keyOf(each)).map(keyOf) : [])),
      ],
      memories: [{ forget: (key) => void observations.delete(key) }],
      async reconcile(deployment, key) {
        const revisions = sortRevisions(deployment, guarded.replicaSetsOf(deployment));
        const analysis = canaryAnalysisOf(deployment, revisions);
        if (analysis === undefined) {
          observations.delete(key);
          // Canary analysis needs both a rollout guard and an earlier revision to roll back to. One of them is missing,
          // so clear the analysis annotation.
          if (revisions.current && analysisStateOf(revisions.current)) await mark(revisions.current, undefined);
          return undefined;
        }
        const decision = observe(key, deployment, analysis);
        await carryOut(deployment, analysis, decision);
        return decision.type === "wait" ? { requeueAfterMs: decision.ms } : undefined;
      },
      stop: () => traffic.stop(),
    };
  },
});
