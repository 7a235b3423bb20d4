/** Determines what problems mean for applications (docs/internals/diagnostics.md#the-timeline). */
import { composeProjectLabel } from "#api/application/index.ts";
import { backendsOf, findCondition, isConditionTrue, keyOf } from "#api/index.ts";
import { hasKeepPodsLabel, isShutDown } from "#api/kubun/index.ts";
import { type CoreClusterState, hasFailedStore, type Problem, type ProblemEffect } from "#api/problems/index.ts";
import type { Deployment, StatefulSet } from "#api/types/apps.v1.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import { labelIndex } from "./rules/network.ts";
import { hasAllWorkloads, problemObjectKeyOf, workloadOf } from "./rules/workloads.ts";

type Workload = Deployment | StatefulSet;

const databaseName = /(^|[-_])(db|database)$|^(postgres(ql)?|postgis|timescaledb|mysql|mariadb|mongo(db)?)$/;

/** Adds an effect to the problems of each workload that has no ready pod, and to the problems of its claims. */
export function withEffects<Code extends string>(
  problems: readonly Problem<Code>[],
  state: CoreClusterState,
): readonly Problem<Code>[] {
  const mayHaveEffect = ({ object, severity, code }: Problem) =>
    object.namespace !== undefined && (severity === "critical" || code === "PodNodeDown");
  if (!hasAllWorkloads(state) || !problems.some(mayHaveEffect)) return problems;
  const nodes = new Map<string | undefined, Node>(state.nodes?.map((node) => [node.metadata.name, node]));
  const effects = effectsByObject(state, nodes);
  return problems.map((problem) => {
    const effect = mayHaveEffect(problem) && effects.get(problemObjectKeyOf(problem.object));
    const node = hasFailedStore(state, problem.node) ? undefined : nodes.get(problem.node);
    return effect ? { ...problem, effect: { ...effect, node: failureOf(node) } } : problem;
  });
}

/** An application is down if all of its services, all of its published services or all of its databases are. */
function effectsByObject(state: CoreClusterState, nodes: ReadonlyMap<string | undefined, Node>) {
  const { deployments = [], statefulSets = [], pods = [] } = state;
  const podsByWorkload = Map.groupBy(pods, (pod) => problemObjectKeyOf(workloadOf(pod)));
  const published = publishedWorkloads(state, [...deployments, ...statefulSets]);
  const mayServe = ({ spec, status }: Pod) => {
    const node = nodes.get(spec?.nodeName);
    // An offline node keeps serving its own site.
    const isOffline = node && hasKeepPodsLabel(node) && failureOf(node)?.state === "unreachable";
    return isOffline || isConditionTrue(status?.conditions, "Ready");
  };
  const serviceOf = (kind: string) => (workload: Workload) => {
    const key = `${kind}/${keyOf(workload)}`;
    const name = workload.metadata.labels?.["compose.kubun.dev/service"] ?? workload.metadata.name;
    const image = workload.spec?.template?.spec?.containers[0]?.image?.split("/").at(-1)?.split(/[:@]/)[0] ?? "";
    const isDatabase = databaseName.test(name) || databaseName.test(image);
    return { workload, key, name, isDatabase, isDown: !podsByWorkload.get(key)?.some(mayServe) };
  };
  const applications = Map.groupBy(
    [...deployments.map(serviceOf("Deployment")), ...statefulSets.map(serviceOf("StatefulSet"))].filter(
      ({ workload }) => workload.spec?.replicas !== 0,
    ),
    ({ workload }) => `${workload.metadata.namespace}/${applicationNameOf(workload)}`,
  );
  const effects = new Map<string, ProblemEffect>();
  for (const [id, services] of applications) {
    const outageCauses = [
      services,
      services.filter(({ workload }) => published.has(workload)),
      services.filter(({ isDatabase }) => isDatabase),
    ]
      .filter((group) => group.every((each) => each.isDown))
      .flat();
    for (const { workload, key, name, isDatabase } of services.filter((each) => each.isDown)) {
      const { namespace } = workload.metadata;
      const application = applicationNameOf(workload);
      const effect: ProblemEffect = {
        application: namespace === "default" || namespace === application ? application : id,
        state: outageCauses.some((each) => each.key === key) ? "down" : "partlyDown",
        ...(services.length > 1 && { service: name, isDatabase }),
      };
      effects.set(key, effect);
      for (const { persistentVolumeClaim: claim } of podsByWorkload
        .get(key)
        ?.flatMap(({ spec }) => spec?.volumes ?? []) ?? [])
        if (claim) effects.set(`PersistentVolumeClaim/${namespace}/${claim.claimName}`, effect);
    }
  }
  return effects;
}

const applicationNameOf = ({ metadata: { name, labels, annotations } }: Workload): string =>
  annotations?.["meta.helm.sh/release-name"]?.match(/^[\w.-]{1,63}$/)?.[0] ||
  labels?.[composeProjectLabel] ||
  labels?.["app.kubernetes.io/part-of"] ||
  name;

/** Returns the workloads behind an Ingress, a load balancer or a node port. */
export function publishedWorkloads(
  { services = [], ingresses = [] }: CoreClusterState,
  workloads: readonly Workload[],
) {
  const select = labelIndex(workloads, ({ spec }) => spec?.template?.metadata?.labels);
  const backends = new Set(
    ingresses.flatMap((each) => Array.from(backendsOf(each), ({ name }) => `${each.metadata.namespace}/${name}`)),
  );
  return new Set(
    services.flatMap((service) => {
      const { type, selector = {} } = service.spec ?? {};
      const pairs = Object.entries(selector);
      const isPublished = type === "LoadBalancer" || type === "NodePort" || backends.has(keyOf(service));
      return isPublished && pairs.length > 0 ? select(service.metadata.namespace, pairs) : [];
    }),
  );
}

function failureOf(node: Node | undefined): ProblemEffect["node"] {
  const { status, lastTransitionTime: since } = findCondition(node?.status?.conditions, "Ready") ?? {};
  if (node === undefined || !since || status === "True") return undefined;
  const state = isShutDown(node) ? "shutDown" : status === "Unknown" ? "unreachable" : "notReady";
  return { name: node.metadata.name, state, since };
}
