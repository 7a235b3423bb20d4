/** Scenarios of random steps. The seed determines the steps. */
import type { DeploymentStrategy } from "#api/types/apps.v1.ts";
import type { JobSpec } from "#api/types/batch.v1.ts";
import type { PersistentVolumeClaimSpec, PersistentVolumeSpec, PodSpec } from "#api/types/core.v1.ts";
import { isPodTerminal } from "#control/controllers/shared/pods.ts";
import { mulberry32 } from "#lib/base/fake-world.ts";
import {
  claim,
  container,
  daemonSet,
  exitRule,
  hostKey,
  job,
  mounts,
  ownedBy,
  owner,
  pod,
  podFor,
  selector,
  statefulSet,
  volume,
  workload,
  zoneKey,
} from "./objects.ts";
import type { ScenarioRun, Scenario } from "./run.ts";

type Choose = <const T extends readonly unknown[]>(...choices: T) => T[number];
type Action = () => Promise<void>;
/** Creates the first objects, and returns the actions to choose from. An action that is listed twice is twice as likely. */
type Generate = (run: ScenarioRun, pick: Choose) => Promise<Action[]>;

const steps = 25;

/** Returns one scenario for each generator, named `random-GENERATOR-SEED`. */
export function generatedScenarios(seed: number): [name: string, Scenario][] {
  return Object.entries(generators).map(([name, generate]) => [
    `random-${name}-${seed}`,
    async (run) => {
      const random = mulberry32(Bun.hash.crc32(`${name}/${seed}`));
      const pick: Choose = (...choices) => choices[Math.floor(random() * choices.length)];
      const actions = await generate(run, pick);
      while (run.trace.length < steps) await pick(...actions)();
    },
  ]);
}

function podActions(run: ScenarioRun, pick: Choose): Action[] {
  const index = () => pick(0, 1, 2, 3, 4, 5);
  return [
    run.start,
    run.start,
    run.start,
    run.reap,
    run.reap,
    () => run.report(index(), { ready: pick(true, false) }),
    () => run.deletePod(index()),
  ];
}

const generators: Record<string, Generate> = {
  async deployment(run, pick) {
    const rolling = (): DeploymentStrategy => {
      const [maxSurge, maxUnavailable] = pick(["25%", "25%"], [0, 1], [2, 0], ["50%", 2]);
      return { type: "RollingUpdate", rollingUpdate: { maxSurge, maxUnavailable } };
    };
    const strategy = pick(rolling(), rolling(), rolling(), { type: "Recreate" });
    await run.create(
      "Deployment",
      "w",
      workload({ replicas: pick(2, 4, 6), strategy, revisionHistoryLimit: pick(0, 1, 10) }),
    );
    const setImage = () => run.setImage("Deployment", pick("v1", "v2", "v3", "bad"));
    const scale = () => run.edit("Deployment", { replicas: pick(0, 1, 3, 5, 8) });
    return [
      ...podActions(run, pick),
      setImage,
      setImage,
      setImage,
      scale,
      scale,
      () => run.edit("Deployment", { paused: pick(true, false, false) }),
      () => run.edit("Deployment", { strategy: pick(rolling(), rolling(), { type: "Recreate", rollingUpdate: null }) }),
    ];
  },

  async statefulset(run, pick) {
    const podManagementPolicy = pick("Parallel", "OrderedReady");
    // With OrderedReady, kubun deliberately updates the owners of PVCs sooner.
    const policy = () => (podManagementPolicy === "Parallel" ? pick("Retain", "Delete") : "Retain");
    const retention = () => ({ persistentVolumeClaimRetentionPolicy: { whenScaled: policy(), whenDeleted: policy() } });
    await run.create("StatefulSet", "w", statefulSet({ replicas: 3, podManagementPolicy, ...retention() }));
    await run.converge();
    const setImage = () => run.setImage("StatefulSet", pick("v1", "v2", "v3", "bad"));
    return [
      ...podActions(run, pick),
      setImage,
      setImage,
      () => run.edit("StatefulSet", { replicas: pick(0, 1, 2, 4) }),
      () => run.edit("StatefulSet", retention()),
      () =>
        run.edit("StatefulSet", {
          updateStrategy: { rollingUpdate: { partition: pick(0, 1, 2), maxUnavailable: pick(1, 2) } },
        }),
      () => run.report(pick(0, 1, 2), { exitCode: 1 }),
    ];
  },

  async daemonset(run, pick) {
    await run.addNodes(1, 2, 3);
    const rollingUpdate = pick(
      { maxUnavailable: 1 },
      { maxUnavailable: "50%" },
      { maxUnavailable: 0, maxSurge: pick(1, 2) },
    );
    await run.create(
      "DaemonSet",
      "w",
      daemonSet({ updateStrategy: { rollingUpdate }, revisionHistoryLimit: pick(0, 10) }),
    );
    await run.start();
    // With more than two templates, the order in which nodes are updated would show as a difference.
    const second = pick("v2", "bad");
    const setImage = () => run.setImage("DaemonSet", pick("v1", second));
    return [...podActions(run, pick), setImage, setImage];
  },

  async job(run, pick) {
    const rules = [exitRule("Ignore", 2), exitRule("FailJob", 3)];
    const indexed: Partial<JobSpec> = { completionMode: "Indexed", completions: 7 };
    const mode = pick({}, { completions: 7 }, indexed, { ...indexed, backoffLimitPerIndex: 1, maxFailedIndexes: 2 });
    await run.create(
      "Job",
      "w",
      job({ parallelism: pick(2, 3), backoffLimit: 5, podFailurePolicy: pick(undefined, { rules }), ...mode }),
    );
    const exit = () => run.report(pick(0, 1, 2), { exitCode: pick(0, 0, 0, 1, 1, 1, 2, 2, 3) });
    return [
      run.start,
      run.start,
      run.reap,
      exit,
      exit,
      exit,
      () => run.edit("Job", { suspend: pick(true, false, false) }),
      () => run.edit("Job", { parallelism: pick(1, 2, 4) }),
      () => run.deletePod(0, isPodTerminal),
    ];
  },

  async gc(run, pick) {
    const names = ["a", "b", "c", "d", "e", "f", "g"];
    for (const [index, name] of names.entries()) {
      const earlier = names.slice(0, index);
      const owners = new Set(index === 0 ? [] : [pick(...earlier), pick(...earlier)]);
      const ownerReferences = [...owners].map((each) =>
        owner("ConfigMap", each, { blockOwnerDeletion: pick(true, true, false) }),
      );
      await run.create("ConfigMap", name, {
        metadata: { ownerReferences, finalizers: pick(true, false, false) ? ["example.com/hold"] : [] },
      });
    }
    const remove = () => run.delete("ConfigMap", pick(...names), pick("Foreground", "Background", "Orphan"));
    return [remove, remove, () => run.patch("ConfigMap", pick(...names), { metadata: { finalizers: null } })];
  },

  async volume(run, pick) {
    // Volumes differ in size, and each claim has its own volume mode, so that no binding is a matter of chance.
    const size = () => pick(1, 2, 3, 4);
    const volumeName = () => `$NS-${size()}`;
    const claimName = () => pick("file", "block");
    const modeOf = (name: string) => (name === "block" ? "Block" : "Filesystem");
    const addVolume = () => {
      const variants: PersistentVolumeSpec[] = [
        {},
        {},
        { accessModes: ["ReadWriteOnce", "ReadWriteMany"] },
        { claimRef: { namespace: "$NS", name: claimName() } },
      ];
      const gibibytes = size();
      const spec = { volumeMode: modeOf(claimName()), ...pick(...variants.slice(0, gibibytes === 2 ? 4 : 3)) } as const;
      return run.create("PersistentVolume", `$NS-${gibibytes}`, volume(`${gibibytes}Gi`, spec));
    };
    const addClaim = () => {
      const variants: PersistentVolumeClaimSpec[] = [
        {},
        {},
        { accessModes: ["ReadWriteMany"] },
        { volumeName: volumeName() },
      ];
      const name = claimName();
      return run.create(
        "PersistentVolumeClaim",
        name,
        claim(pick("1Gi", "1Gi", "3Gi"), { volumeMode: modeOf(name), ...pick(...variants) }),
      );
    };
    await addVolume();
    return [
      addVolume,
      addVolume,
      addVolume,
      addClaim,
      addClaim,
      addClaim,
      run.start,
      run.reap,
      () => run.create("Pod", pick("a", "b"), pod(mounts(claimName()))),
      () => run.deletePod(0),
      () => run.delete("PersistentVolumeClaim", claimName()),
      () => run.delete("PersistentVolume", volumeName()),
      () => run.patch("PersistentVolume", volumeName(), { spec: { claimRef: null } }),
    ];
  },

  async pdb(run, pick) {
    const kind = pick("Deployment", "ReplicaSet", "StatefulSet", "Database");
    if (kind === "StatefulSet")
      await run.create(
        kind,
        "w",
        statefulSet({ replicas: 4, podManagementPolicy: "Parallel", volumeClaimTemplates: [] }),
      );
    else await run.create(kind, "w", workload({ replicas: 4 }));
    for (const name of kind === "Database" ? ["a", "b", "c", "d"] : [])
      await run.create("Pod", name, pod({}, ownedBy(kind, "w", { controller: true })));
    await run.start();
    const limit = () => ({
      minAvailable: null,
      maxUnavailable: null,
      [pick("minAvailable", "maxUnavailable")]: pick(0, 1, 2, "30%", "50%", "100%"),
    });
    await run.create("PodDisruptionBudget", "w", { spec: { selector, ...limit() } });
    const evict = () => run.evict(pick(0, 1, 2, 3));
    return [
      ...podActions(run, pick),
      evict,
      evict,
      evict,
      evict,
      () => run.edit("PodDisruptionBudget", limit()),
      () => run.edit("PodDisruptionBudget", { unhealthyPodEvictionPolicy: pick("AlwaysAllow", "IfHealthyBudget") }),
      // Upstream notices a new scale only when a pod changes.
      ...(kind === "Database" ? [] : [() => run.edit(kind, { replicas: pick(2, 3, 5) })]),
    ];
  },

  async scheduler(run, pick) {
    await run.addNodes(1, 2);
    const tryPod = async () => {
      const spec = { ...pick(...constraints(pick)), ...pick(...constraints(pick)) };
      await run.create("Pod", `p${run.trace.length}`, podFor(pick(0, 1, 2), spec, { labels: { app: pick("a", "b") } }));
      // Waiting pods would compete for the next free place.
      await run.deletePod(0, (each) => !each.spec?.nodeName);
    };
    const changeNode = () => {
      const taints = [{ key: "a", value: pick("1", "2"), effect: pick("NoSchedule", "PreferNoSchedule") }];
      return run.patch("Node", `$NS-n${pick(0, 1, 2)}`, {
        spec: pick({ taints }, { taints: null }, { unschedulable: pick(true, false) }),
      });
    };
    return [
      tryPod,
      tryPod,
      tryPod,
      tryPod,
      tryPod,
      tryPod,
      changeNode,
      run.reap,
      () => run.deletePod(pick(0, 1, 2)),
      () => run.report(pick(0, 1, 2), { exitCode: 0 }),
    ];
  },
};

/** Returns one random constraint for each of the scheduler's filters. */
function constraints(pick: Choose): Partial<PodSpec>[] {
  const cpu = () => pick("500m", "1", "1500m");
  const term = { topologyKey: pick(hostKey, zoneKey), labelSelector: { matchLabels: { app: pick("a", "b") } } };
  const port = {
    containerPort: 80,
    hostPort: 80,
    protocol: pick("TCP", "TCP", "UDP"),
    hostIP: pick("", "192.0.2.1", "192.0.2.2"),
  };
  const matchExpressions = [
    { key: pick(hostKey, "missing"), operator: pick("In", "NotIn", "Gt", "Lt"), values: ["1"] },
  ];
  const spread = {
    maxSkew: 1,
    minDomains: pick(1, 3),
    nodeAffinityPolicy: pick("Honor", "Ignore"),
    nodeTaintsPolicy: pick("Honor", "Ignore"),
  };
  return [
    { containers: [container("c", cpu())] },
    { containers: [container("c", "0", { ports: [port] })] },
    { containers: [container("c", "0", { resources: { limits: { "example.com/gpu": "1", memory: "1Gi" } } })] },
    {
      initContainers: [
        container("s", cpu(), { restartPolicy: pick("Always", undefined), ports: [{ ...port, hostPort: 81 }] }),
        container("i", cpu()),
      ],
    },
    { tolerations: [pick({ operator: "Exists" }, { key: "a", value: "1" })] },
    {
      affinity: {
        nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [{ matchExpressions }] } },
      },
    },
    { affinity: { podAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [term] } } },
    { affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [term] } } },
    { topologySpreadConstraints: [{ ...term, ...spread, whenUnsatisfiable: "DoNotSchedule" }] },
  ];
}
