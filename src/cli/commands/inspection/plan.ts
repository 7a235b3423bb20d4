/**
 * `agent plan -f` shows where the scheduler would place a manifest's pods, and which pods it would preempt. `agent plan
 * pod/x` explains, node by node, whether the pod fits. Neither changes anything.
 */
import { ignoreAlreadyExists, resourceReferences } from "#api/client/index.ts";
import { type Draft, type KubeObject, type Selector, selectorFromLabelSelector } from "#api/index.ts";
import type { Node, PersistentVolume, PersistentVolumeClaim, Pod, PodTemplateSpec } from "#api/types/core.v1.ts";
import type { LabelSelector } from "#api/types/meta.v1.ts";
import {
  explainPod,
  type PlannedPod,
  planPods,
  type PodExplanation,
  takeSnapshot,
  withPlannedStorage,
} from "#control/scheduler/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { readManifests } from "../../arguments/manifests.ts";
import { parseResourceTargets } from "../../arguments/targets.ts";
import { openSession, type Session } from "../../connection/session.ts";
import { UsageError } from "../../errors.ts";
import { formatData, isDataFormat } from "../../output/format.ts";
import { formatTable } from "../../output/table.ts";
import { type CommandDefinition, defineCommand, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";
import { withProgress } from "../../terminal/progress.ts";

const syntax = defineCommand(
  "plan [kind/name]",
  "show where pods would run, or why a pod is pending",
  "Show which nodes a manifest's pods would be scheduled on, and which pods they would preempt. If the manifest " +
    "contains a Node, also show which pending pods would fit. For a single pod, show for each node why it does not " +
    "fit. Nothing is changed.",
)
  .repeatable("-f, --filename <file>", "file, directory, URL, or - for standard input; repeatable")
  .option("-R, --recursive", "read directories recursively")
  .option("--scale", "show which nodes the NodePools would add and remove, and why")
  .outputs("table", "json", "yaml")
  .connected()
  .examples("agent plan pod/web-1", "agent plan -f deployment.yaml", "agent plan --scale");

type Options = OptionsOf<typeof syntax>;

export function planCommand(planScale?: PlanScale): CommandDefinition {
  return syntax.runs("non-destructive", (io, word, options) => plan(io, word, options, planScale));
}

/** Prints what the node autoscaler would do, for `--scale`. */
type PlanScale = (io: Io, session: Session, output: string | undefined) => Promise<void>;

async function plan(io: Io, word: string | undefined, options: Options, planScale?: PlanScale): Promise<void> {
  const { filename } = options;
  if (options.scale) {
    if (filename.length > 0 || word !== undefined) throw new UsageError("--scale takes neither a pod nor manifests");
    if (planScale === undefined) throw new UsageError("--scale needs the node autoscaler, which this build lacks");
    return planScale(io, await openSession(io, options), options.output);
  }
  if (filename.length > 0 === (word !== undefined)) {
    throw new UsageError("specify a pod such as pod/web-1, or manifests with -f");
  }
  const session = await openSession(io, options);
  if (word !== undefined) return planOne(io, session, word, options);
  const objects = await readManifests(io, { filename, ...(options.recursive ? { recursive: true } : {}) });
  const rows = await withProgress(io, "reading the cluster state", () => planManifests(session, objects));
  io.out(isDataFormat(options.output) ? formatData(rows, options.output) : formatOutcomes(rows));
}

async function planOne(io: Io, session: Session, word: string, options: Options): Promise<void> {
  const [target, ...more] = await parseResourceTargets(session, [word]);
  if (!target?.name || more.length > 0 || target.resource.plural !== "pods") {
    throw new UsageError(`plan takes one pod such as pod/web-1, not ${word}`);
  }
  const pod = await session.client.get(resourceReferences.pods, { name: target.name, namespace: session.namespace });
  const explanation = explainPod(pod, await snapshotOf(session));
  io.out(isDataFormat(options.output) ? formatData(explanation, options.output) : formatExplanation(explanation, pod));
}

const snapshotOf = ({ client }: Session) => takeSnapshot({ client, world: createSystemWorld({ level: "error" }) });

interface PlannedOutcome extends PlannedPod {
  readonly pod: string;
  /** The pod's workload, if it has several pods. */
  readonly of?: string;
  /** An existing pending pod. Included if the manifest adds nodes. */
  readonly waiting?: true;
}

async function planManifests(session: Session, objects: readonly KubeObject[]): Promise<readonly PlannedOutcome[]> {
  const { client } = session;
  const snapshot = withPlannedStorage(await snapshotOf(session), {
    claims: await plannedClaims(session, objects),
    volumes: objects.filter((each) => each.kind === "PersistentVolume").map(plannedVolume),
  });
  const nodes = objects.filter((each) => each.kind === "Node") as readonly Draft<Node>[];
  for (const node of nodes) snapshot.cluster.putNode(withAllocatable(node));
  const rows: PlannedOutcome[] = [];
  for (const object of objects) {
    const workload = workloadOf(object);
    if (!workload) continue;
    const namespace = object.metadata.namespace ?? session.namespace;
    const name = object.metadata.name ?? object.metadata.generateName ?? "";
    // A dry run adds what admission would add to a real pod: defaults, priority, limits.
    const draft = {
      metadata: { ...workload.template.metadata, namespace, generateName: `${name}-` },
      spec: workload.template.spec!,
    };
    const made = await client.create(resourceReferences.pods, draft, { dryRun: true });
    const count = workload.isOnEachNode ? snapshot.cluster.nodes.length : workload.replicas;
    const pods = Array.from({ length: count }, (_, at): Pod => {
      const own = count === 1 ? name : `${name}-${at}`;
      const pod = { ...made, metadata: { ...made.metadata, name: own, uid: `planned ${namespace}/${own}` } };
      return workload.isOnEachNode ? boundFor(pod, snapshot.cluster.nodes[at]!.name) : pod;
    });
    const planned = planPods({ pods, ...(workload.selector ? { selector: workload.selector } : {}) }, snapshot);
    rows.push(...(count === 1 ? planned : planned.map((each) => ({ ...each, of: `${namespace}/${name}` }))));
  }
  if (nodes.length > 0) {
    const { items } = await client.list(resourceReferences.pods, {
      fieldSelector: "spec.nodeName=,status.phase=Pending",
    });
    const waiting = planPods({ pods: items }, snapshot);
    rows.push(...waiting.map((each) => ({ ...each, waiting: true as const })));
  } else if (rows.length === 0) throw new UsageError("the manifests contain no pods and no nodes; add some");
  return rows;
}

/** Returns the manifest's new PersistentVolumeClaims, with the StorageClass that admission sets. */
async function plannedClaims(
  { client, namespace }: Session,
  objects: readonly KubeObject[],
): Promise<readonly PersistentVolumeClaim[]> {
  const claims = objects.filter(
    (each) => each.kind === "PersistentVolumeClaim",
  ) as readonly Draft<PersistentVolumeClaim>[];
  const made = claims.map(async (claim) => {
    const draft = { ...claim, metadata: { ...claim.metadata, namespace: claim.metadata.namespace ?? namespace } };
    // An existing claim is already in the snapshot.
    return (
      (await ignoreAlreadyExists(client.create(resourceReferences.persistentVolumeClaims, draft, { dryRun: true }))) ??
      []
    );
  });
  return (await Promise.all(made)).flat();
}

/** Adds the fields that the scheduler expects of a stored volume. */
function plannedVolume(volume: Draft<PersistentVolume>): PersistentVolume {
  return { spec: {}, ...volume, metadata: { name: "", uid: "planned", ...volume.metadata } };
}

function withAllocatable(node: Draft<Node>): Node {
  const allocatable = node.status?.allocatable ?? node.status?.capacity;
  if (!allocatable) {
    throw new UsageError(
      `node ${node.metadata.name} needs status.capacity, such as { cpu: "4", memory: 16Gi, pods: "110" }`,
    );
  }
  return {
    ...node,
    metadata: { name: "", ...node.metadata, uid: node.metadata.name ?? "" },
    status: { ...node.status, allocatable },
  };
}

interface Workload {
  readonly template: PodTemplateSpec;
  readonly replicas: number;
  readonly selector?: Selector;
  readonly isOnEachNode?: true;
}

/** Returns the pod template and the number of replicas of a workload, or a pod as a workload with one replica. */
function workloadOf(object: KubeObject): Workload | undefined {
  if (object.kind === "Pod") return { template: object as Draft<Pod>, replicas: 1 };
  const spec = (object as { readonly spec?: WorkloadSpec }).spec;
  const job = object.kind === "CronJob" ? spec?.jobTemplate?.spec : spec;
  if (!job?.template) return undefined;
  const { template, selector, replicas, parallelism, completions = Number.POSITIVE_INFINITY } = job;
  return {
    template,
    replicas: replicas ?? Math.min(parallelism ?? 1, completions),
    ...(selector?.matchLabels || selector?.matchExpressions ? { selector: selectorFromLabelSelector(selector) } : {}),
    ...(object.kind === "DaemonSet" ? { isOnEachNode: true } : {}),
  };
}

interface WorkloadSpec {
  readonly template?: PodTemplateSpec;
  readonly selector?: LabelSelector;
  readonly replicas?: number;
  readonly parallelism?: number;
  readonly completions?: number;
  readonly jobTemplate?: { readonly spec?: WorkloadSpec };
}

/** Adds the node affinity that the DaemonSet controller gives to its pods. */
function boundFor(pod: Pod, nodeName: string): Pod {
  const matchFields = [{ key: "metadata.name", operator: "In" as const, values: [nodeName] }];
  const nodeAffinity = { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [{ matchFields }] } };
  return { ...pod, spec: { ...pod.spec, affinity: { ...pod.spec.affinity, nodeAffinity } } };
}

function formatOutcomes(rows: readonly PlannedOutcome[]): string {
  const lines = new Map<string, { readonly pods: string[]; readonly of: string; readonly cells: readonly string[] }>();
  for (const { pod, of, node, reason, preempts, preemptsOn, waiting } of rows) {
    const notes = preempts ? `preempts ${preempts.join(", ")}` : (reason ?? "");
    const cells = [node ?? preemptsOn ?? "<none>", [waiting ? "(pending now)" : "", notes].filter(Boolean).join(" ")];
    const key = JSON.stringify([of ?? pod, ...cells]);
    const line = lines.get(key) ?? { pods: [], of: of ?? pod, cells };
    line.pods.push(pod);
    lines.set(key, line);
  }
  // Pods of one workload with the same result are printed as one line with their number.
  const named = [...lines.values()].map(({ pods, of, cells }) => {
    return [pods.length === 1 ? pods[0]! : `${of}: ${pods.length} pods`, ...cells];
  });
  return formatTable(["POD", "NODE", "NOTES"], named);
}

function formatExplanation({ pod, outcome, nodes }: PodExplanation, { spec }: Pod): string {
  const now = spec?.nodeName ? `runs on ${spec.nodeName}` : "is pending";
  const { node, reason, preempts, preemptsOn } = outcome;
  const result = node
    ? `the best node for it is ${node}.`
    : preempts
      ? `${reason} It could preempt ${preempts.join(", ")} on ${preemptsOn}.`
      : reason;
  const rows = nodes.flatMap(({ node: name, score, failures }) => {
    if (score !== undefined) return [[name, `fits, score ${score}`, "", ""]];
    if (failures.length === 0) return [[name, "no reason specific to this node", "", ""]];
    return failures.map(({ plugin, reason, detail = "" }, at) => [at === 0 ? name : "", reason, detail, plugin]);
  });
  return `${pod} ${now}; ${result}\n\n${formatTable(["NODE", "WHY NOT", "MISSING", "PLUGIN"], rows)}`;
}
