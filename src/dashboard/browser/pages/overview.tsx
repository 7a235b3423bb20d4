/** The start page: problems first, then a cluster summary. */
import type { ComponentChildren } from "preact";
import { useMemo } from "preact/hooks";
import { isNodeReady, keyOf } from "#api/index.ts";
import type { CoreClusterState } from "#api/problems/index.ts";
import { wellKnownResources } from "../../model/resources.ts";
import type { PageRef } from "../../model/routes.ts";
import { isPodCompleted, podState, type StatusTone, workloadSummary } from "../../model/summaries.ts";
import { allocatableOf, sumCpuAndMemory } from "../../model/usage.ts";
import { Button, Card, EmptyState, ErrorNotice, Loading, Notice, Page } from "../components/basics.tsx";
import { EventTable } from "../components/object-tables.tsx";
import { ProblemList } from "../components/problems.tsx";
import { UsageCharts } from "../components/usage.tsx";
import { isStale } from "../state/lists.ts";
import { usageScopeOf, useUsageSamples } from "../state/measurements.ts";
import { hrefOf, isViewingHistory, listPageRefOf, namespace } from "../state/navigation.ts";
import { deployPermission } from "../state/permissions.ts";
import { t } from "../state/preferences.ts";
import { type ProblemsState, useProblems } from "../state/problems.ts";
import { composition } from "../state/composition.ts";

export function Overview() {
  const problemsState = useProblems(namespace.value);
  const { state, problems } = problemsState;
  const count = problems.length > 0 && (
    <span class="count" role="status">
      {t.problemCount(problems.length)}
    </span>
  );
  return (
    <Page title={t.overview} beside={count}>
      <ProblemList problems={problems} />
      <HealthNotice {...problemsState} />
      <Tiles state={state} />
      {!isViewingHistory.value && <composition.RecentProblems />}
      {state.pods?.length === 0 && (
        <div class="card">
          <EmptyState>
            {t.nothingRuns}
            <Button look="primary" icon="deploy" needs={deployPermission()} href={hrefOf({ page: "deploy" })}>
              {t.deployImage}
            </Button>
          </EmptyState>
        </div>
      )}
      {namespace.value === ""
        ? state.nodes && <ClusterUsage state={state} />
        : state.pods && <NamespaceUsage key={namespace.value} state={state} />}
      {state.events && state.events.length > 0 && (
        <Card title={t.recentWarnings}>
          <EventTable list={{ items: state.events, isComplete: true }} />
        </Card>
      )}
    </Page>
  );
}

/** Reports "no problems" only for the resources that the user may read. */
function HealthNotice({ problems, isComplete, refused, error }: ProblemsState) {
  // In the live view, the connection notice already shows the error.
  if (isStale.value && !isViewingHistory.value) return null;
  if (error) return isViewingHistory.value ? <ErrorNotice error={error} /> : null;
  if (refused.includes("pods"))
    return <Notice tone="idle">{namespace.value === "" ? t.chooseNamespace : t.mayNotReadPods}</Notice>;
  if (!isComplete) return problems.length === 0 ? <Loading /> : null;
  const unchecked = refused.length > 0 && <p class="muted">{t.notChecked}</p>;
  return problems.length > 0 ? (
    unchecked || null
  ) : (
    <Notice tone="good">
      <strong>{t.nothingWrong}</strong>
      {unchecked}
    </Notice>
  );
}

function Tiles({ state }: { readonly state: CoreClusterState }) {
  const { nodes, pods, deployments, statefulSets, daemonSets } = state;
  const podTones = useMemo(() => pods?.filter((pod) => !isPodCompleted(pod)).map((pod) => podState(pod).tone), [pods]);
  const workloadTones = Object.entries({
    Deployment: deployments,
    StatefulSet: statefulSets,
    DaemonSet: daemonSets,
  }).flatMap(([kind, all = []]) => all.map((each) => workloadSummary(kind, each).tone));
  return (
    <div class="tiles">
      {nodes && (
        <Tile
          pageRef={listPageRefOf(wellKnownResources.nodes)}
          tones={nodes.map((node) => (isNodeReady(node) ? "good" : "bad"))}
        >
          {t.nodes}
        </Tile>
      )}
      {deployments && (
        <Tile pageRef={{ page: "workloads" }} tones={workloadTones.filter((tone) => tone !== "idle")}>
          {t.workloads}
        </Tile>
      )}
      {podTones && (
        <Tile pageRef={listPageRefOf(wellKnownResources.pods)} tones={podTones}>
          {t.pods}
        </Tile>
      )}
    </div>
  );
}

interface TileProps {
  readonly pageRef: PageRef;
  readonly tones: readonly StatusTone[];
  readonly children: ComponentChildren;
}

function Tile({ pageRef, tones, children }: TileProps) {
  const counts = (["good", "busy", "bad"] as const).map(
    (tone) => [tone, tones.filter((each) => each === tone).length] as const,
  );
  const isUnknown = isStale.value && !isViewingHistory.value;
  return (
    <a class="card tile" href={hrefOf(pageRef)}>
      <span>{children}</span>
      <span class="muted">
        <strong>{isUnknown ? "?" : counts[0]![1].toLocaleString()}</strong> {t.ofReady(tones.length)}
      </span>
      <span class="bar">
        {!isUnknown && counts.map(([tone, count]) => count > 0 && <span class={tone} style={{ flexGrow: count }} />)}
      </span>
    </a>
  );
}

function ClusterUsage({ state: { nodes = [] } }: { readonly state: CoreClusterState }) {
  return (
    <UsageCharts
      subject={{ nodes: nodes.map(keyOf) }}
      measurements={useUsageSamples("nodes")}
      bound={sumCpuAndMemory(nodes.map(allocatableOf))}
    />
  );
}

function NamespaceUsage({ state: { pods = [] } }: { readonly state: CoreClusterState }) {
  return <UsageCharts subject={usageScopeOf(pods)} measurements={useUsageSamples("pods")} />;
}
