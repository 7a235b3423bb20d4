import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import { findCondition, type Manifest } from "#api/index.ts";
import type { Deployment, DeploymentSpec, ReplicaSet } from "#api/types/apps.v1.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { planDeployment, type DeploymentPlan } from "./plan.ts";
import {
  availableReplicasOf,
  maxSurgeOf,
  maxUnavailableOf,
  replicasOf,
  sum,
  retainedAvailableReplicas,
  totalReplicas,
} from "./sizes.ts";

const startMs = Date.UTC(2026, 0, 1);

function newDeployment(spec: Partial<Deployment["spec"]> = {}): Deployment {
  return {
    metadata: { name: "web", namespace: "default", uid: "d", generation: 1 },
    spec: {
      replicas: 3,
      selector: { matchLabels: { app: "web" } },
      template: { metadata: { labels: { app: "web" } }, spec: { containers: [{ name: "c", image: "v1" }] } },
      strategy: { type: "RollingUpdate", rollingUpdate: { maxSurge: "25%", maxUnavailable: "25%" } },
      revisionHistoryLimit: 10,
      progressDeadlineSeconds: 600,
      ...spec,
    },
  };
}

/** Simulates the API server, the ReplicaSet controller and the kubelets for one Deployment. */
class Simulation {
  deployment: Deployment;
  replicaSets: Manifest<ReplicaSet>[] = [];
  nowMs = startMs;
  lastPlan: DeploymentPlan | undefined;
  #created = 0;

  constructor(deployment: Deployment) {
    this.deployment = deployment;
  }

  plan(): DeploymentPlan {
    const { deployment, replicaSets, nowMs } = this;
    return planDeployment({ deployment, replicaSets, podsOf: (uid) => this.#podsOf(uid), nowMs });
  }

  /** Runs one reconcile and reports whether it wrote anything. */
  reconcile(): boolean {
    const plan = this.plan();
    this.lastPlan = plan;
    const { create, update, remove, status, revision } = plan;
    if (create) {
      const metadata = {
        ...create.metadata,
        uid: `rs${this.#created}`,
        creationTimestamp: new Date(startMs + 1000 * this.#created++).toISOString(),
      };
      this.replicaSets.push({ ...create, metadata: { ...metadata, generation: 1 } });
    }
    for (const { replicaSet } of update) {
      const at = this.replicaSets.findIndex((each) => each.metadata.uid === replicaSet.metadata.uid);
      this.replicaSets[at] = replicaSet;
    }
    this.replicaSets = this.replicaSets.filter(
      (each) => !remove.some((other) => other.metadata.uid === each.metadata.uid),
    );
    const annotations = {
      ...this.deployment.metadata.annotations,
      ...(revision ? { "deployment.kubernetes.io/revision": revision } : {}),
    };
    const before = JSON.stringify(this.deployment.status);
    this.deployment = { ...this.deployment, metadata: { ...this.deployment.metadata, annotations }, status };
    return create !== undefined || update.length > 0 || remove.length > 0 || JSON.stringify(status) !== before;
  }

  /** The ReplicaSet controller: creates and deletes pods, unavailable ones first. */
  syncPods(index: number): void {
    this.#mutate(index, (each) => {
      const replicas = replicasOf(each);
      return {
        ...each.status,
        replicas,
        availableReplicas: Math.min(availableReplicasOf(each), replicas),
        readyReplicas: Math.min(each.status?.readyReplicas ?? 0, replicas),
      };
    });
  }

  /** The kubelets: changes the number of available pods. */
  changeAvailable(index: number, by: number): void {
    this.#mutate(index, (each) => {
      const present = each.status?.replicas ?? 0;
      const available = Math.max(0, Math.min(present, availableReplicasOf(each) + by));
      return { ...each.status, replicas: present, availableReplicas: available, readyReplicas: available };
    });
  }

  settle(): void {
    for (let round = 0; round < 200; round++) {
      const wrote = this.reconcile();
      for (let index = 0; index < this.replicaSets.length; index++) {
        this.syncPods(index);
        this.changeAvailable(index, Number.POSITIVE_INFINITY);
      }
      if (!wrote && !this.reconcile()) return;
    }
    throw new Error("does not settle");
  }

  changeSpec(change: Partial<Deployment["spec"]>): void {
    const { metadata, spec } = this.deployment;
    this.deployment = {
      ...this.deployment,
      metadata: { ...metadata, generation: metadata.generation! + 1 },
      spec: { ...spec, ...change },
    };
  }

  setImage(image: string): void {
    const template = structuredClone(this.deployment.spec.template);
    template.spec.containers[0]!.image = image;
    this.changeSpec({ template });
  }

  get sizes(): Record<string, number> {
    return Object.fromEntries(
      this.replicaSets.map((each) => [each.spec.template!.spec!.containers[0]!.image!, replicasOf(each)]),
    );
  }

  condition(type: string) {
    return findCondition(this.deployment.status?.conditions, type);
  }

  #podsOf(uid: string): Pod[] {
    const replicaSet = this.replicaSets.find((each) => each.metadata.uid === uid);
    const pod: Pod = {
      metadata: namespacedMeta({ name: "p" }),
      spec: { containers: [] },
      status: { phase: "Running" },
    };
    return Array.from({ length: replicaSet?.status?.replicas ?? 0 }, () => pod);
  }

  #mutate(index: number, change: (each: Manifest<ReplicaSet>) => Manifest<ReplicaSet>["status"]): void {
    const each = this.replicaSets[index % Math.max(1, this.replicaSets.length)];
    if (!each) return;
    const status = { ...change(each)!, observedGeneration: each.metadata.generation };
    this.replicaSets[this.replicaSets.indexOf(each)] = { ...each, status };
  }
}

const size = fc.oneof(
  fc.integer({ min: 0, max: 6 }),
  fc.integer({ min: 0, max: 100 }).map((each) => `${each}%`),
);
const step = fc.oneof(
  { weight: 6, arbitrary: fc.constant({ type: "reconcile" as const }) },
  { weight: 3, arbitrary: fc.record({ type: fc.constant("syncPods" as const), index: fc.nat(5) }) },
  {
    weight: 3,
    arbitrary: fc.record({
      type: fc.constant("available" as const),
      index: fc.nat(5),
      by: fc.integer({ min: -2, max: 4 }),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({ type: fc.constant("image" as const), image: fc.constantFrom("v1", "v2", "v3") }),
  },
);

/** The least number of available pods after a plan, for any choice of the deleted pods. */
const surelyAvailable = (replicaSets: readonly Manifest<ReplicaSet>[]) =>
  sum(replicaSets.map(retainedAvailableReplicas));

describe("rolling update", () => {
  test("respects maxSurge and maxUnavailable, and converges", async () => {
    const input = fc.record({
      replicas: fc.integer({ min: 0, max: 12 }),
      maxSurge: size,
      maxUnavailable: size,
      steps: fc.array(step, { maxLength: 60 }),
    });
    await fc.assert(
      fc.property(input, ({ replicas, maxSurge, maxUnavailable, steps }) => {
        const simulation = new Simulation(
          newDeployment({ replicas, strategy: { type: "RollingUpdate", rollingUpdate: { maxSurge, maxUnavailable } } }),
        );
        simulation.settle();
        for (const each of steps) {
          if (each.type === "syncPods") simulation.syncPods(each.index);
          else if (each.type === "available") simulation.changeAvailable(each.index, each.by);
          else if (each.type === "image") simulation.setImage(each.image);
          else {
            const { deployment } = simulation;
            const before = surelyAvailable(simulation.replicaSets);
            simulation.reconcile();
            const after = surelyAvailable(simulation.replicaSets);
            expect(totalReplicas(simulation.replicaSets)).toBeLessThanOrEqual(replicas + maxSurgeOf(deployment));
            expect(after).toBeGreaterThanOrEqual(Math.min(before, replicas - maxUnavailableOf(deployment)));
          }
        }
        simulation.settle();
        const image = simulation.deployment.spec.template.spec.containers[0]!.image!;
        expect(simulation.sizes[image] ?? 0).toBe(replicas);
        expect(totalReplicas(simulation.replicaSets)).toBe(replicas);
        expect(simulation.condition("Progressing")?.reason).toBe("NewReplicaSetAvailable");
      }),
      { numRuns: 300 },
    );
  });

  test("rolls ten replicas within the default maxSurge and maxUnavailable", () => {
    const simulation = new Simulation(newDeployment({ replicas: 10 }));
    simulation.settle();
    simulation.setImage("v2");
    simulation.reconcile();
    expect(simulation.sizes).toEqual({ v1: 8, v2: 3 });
    simulation.syncPods(0);
    simulation.syncPods(1);
    expect(simulation.reconcile()).toBe(true);
    expect(simulation.sizes).toEqual({ v1: 8, v2: 5 });
    simulation.syncPods(1);
    simulation.changeAvailable(1, 2);
    simulation.reconcile();
    expect(simulation.sizes).toEqual({ v1: 6, v2: 5 });
  });

  test("pods that a ReplicaSet still has to delete do not count as available", () => {
    const strategy = { type: "RollingUpdate" as const, rollingUpdate: { maxSurge: 1, maxUnavailable: 1 } };
    const simulation = new Simulation(newDeployment({ replicas: 2, strategy }));
    simulation.settle();
    for (const image of ["v2", "v3"]) {
      simulation.setImage(image);
      simulation.reconcile();
    }
    // One of two old pods is terminating, and the new pod is not ready: the other old pod has to stay.
    expect(simulation.sizes).toEqual({ v1: 1, v2: 0, v3: 1 });
  });

  test("unavailable old pods are deleted first, without waiting for new ones", () => {
    const simulation = new Simulation(newDeployment({ replicas: 4 }));
    simulation.settle();
    simulation.changeAvailable(0, -3);
    simulation.setImage("v2");
    simulation.reconcile();
    expect(simulation.sizes).toEqual({ v1: 3, v2: 1 });
  });

  test("a rollback makes the old ReplicaSet the newest revision", () => {
    const simulation = new Simulation(newDeployment());
    simulation.settle();
    simulation.setImage("v2");
    simulation.settle();
    simulation.setImage("v1");
    simulation.settle();
    expect(simulation.sizes).toEqual({ v1: 3, v2: 0 });
    expect(simulation.deployment.metadata.annotations).toEqual({ "deployment.kubernetes.io/revision": "3" });
    expect(simulation.replicaSets[0]!.metadata.annotations).toMatchObject({
      "deployment.kubernetes.io/revision": "3",
      "deployment.kubernetes.io/revision-history": "1",
    });
  });

  test("revision numbers keep 64-bit precision", () => {
    const simulation = new Simulation(newDeployment());
    simulation.settle();
    simulation.replicaSets[0]!.metadata.annotations!["deployment.kubernetes.io/revision"] = "3546343826724305832";
    simulation.setImage("v2");
    simulation.settle();
    expect(simulation.deployment.metadata.annotations).toEqual({
      "deployment.kubernetes.io/revision": "3546343826724305833",
    });
  });

  test("keeps old ReplicaSets up to revisionHistoryLimit", () => {
    const simulation = new Simulation(newDeployment({ revisionHistoryLimit: 2 }));
    for (const image of ["v1", "v2", "v3", "v4", "v5"]) {
      simulation.setImage(image);
      simulation.settle();
    }
    expect(Object.keys(simulation.sizes)).toEqual(["v3", "v4", "v5"]);
  });
});

describe("scaling", () => {
  test("during a rollout is distributed proportionally", () => {
    const simulation = new Simulation(
      newDeployment({
        replicas: 10,
        strategy: { type: "RollingUpdate", rollingUpdate: { maxSurge: 3, maxUnavailable: 2 } },
      }),
    );
    simulation.settle();
    simulation.setImage("v2");
    simulation.reconcile();
    simulation.syncPods(0);
    simulation.syncPods(1);
    simulation.reconcile();
    expect(simulation.sizes).toEqual({ v1: 8, v2: 5 });
    simulation.changeSpec({ replicas: 30 });
    simulation.reconcile();
    // 33 pods are allowed. The shares of 8 and 5 in 13 are 20 and 13.
    expect(simulation.sizes).toEqual({ v1: 20, v2: 13 });
    simulation.settle();
    expect(simulation.sizes).toEqual({ v1: 0, v2: 30 });
  });

  test("converges to the desired replica count from any rollout state", async () => {
    const input = fc.record({
      sizes: fc.array(fc.integer({ min: 0, max: 20 }), { minLength: 1, maxLength: 6 }),
      steps: fc.array(step, { maxLength: 30 }),
      strategy: fc.constantFrom<DeploymentSpec["strategy"]>(
        { type: "Recreate" },
        { type: "RollingUpdate", rollingUpdate: { maxSurge: "30%", maxUnavailable: 1 } },
      ),
    });
    await fc.assert(
      fc.property(input, ({ sizes, steps, strategy }) => {
        const simulation = new Simulation(newDeployment({ strategy }));
        simulation.settle();
        for (const [index, each] of steps.entries()) {
          if (index % 5 === 0) simulation.changeSpec({ replicas: sizes[(index / 5) % sizes.length]! });
          if (each.type === "syncPods") simulation.syncPods(each.index);
          else if (each.type === "available") simulation.changeAvailable(each.index, each.by);
          else if (each.type === "image") simulation.setImage(each.image);
          else simulation.reconcile();
        }
        simulation.settle();
        expect(totalReplicas(simulation.replicaSets)).toBe(replicasOf(simulation.deployment));
        expect(simulation.condition("Available")?.status).toBe("True");
      }),
      { numRuns: 200 },
    );
  });

  test("a single ReplicaSet is scaled at once", () => {
    const simulation = new Simulation(newDeployment());
    simulation.settle();
    simulation.changeSpec({ replicas: 9 });
    simulation.reconcile();
    expect(simulation.sizes).toEqual({ v1: 9 });
  });
});

describe("the Recreate strategy", () => {
  test("creates new pods only when the old ones are gone", () => {
    const simulation = new Simulation(newDeployment({ strategy: { type: "Recreate" } }));
    simulation.settle();
    simulation.setImage("v2");
    simulation.reconcile();
    expect(simulation.sizes).toEqual({ v1: 0 });
    simulation.reconcile();
    expect(simulation.sizes).toEqual({ v1: 0 });
    simulation.syncPods(0);
    simulation.reconcile();
    expect(simulation.sizes).toEqual({ v1: 0, v2: 3 });
  });
});

describe("conditions", () => {
  test("report progress, a missed deadline, and resumed progress", () => {
    const simulation = new Simulation(newDeployment({ progressDeadlineSeconds: 10 }));
    simulation.reconcile();
    expect(simulation.condition("Progressing")?.reason).toBe("NewReplicaSetCreated");
    simulation.syncPods(0);
    simulation.reconcile();
    expect(simulation.condition("Progressing")?.reason).toBe("ReplicaSetUpdated");
    expect(simulation.condition("Available")?.status).toBe("False");
    expect(simulation.lastPlan?.requeueAfterMs).toBe(11_000);
    simulation.nowMs += 11_000;
    simulation.reconcile();
    const name = simulation.replicaSets[0]!.metadata.name;
    expect(simulation.condition("Progressing")).toMatchObject({
      status: "False",
      reason: "ProgressDeadlineExceeded",
      message: `ReplicaSet "${name}" has timed out progressing.`,
    });
    simulation.changeAvailable(0, 1);
    simulation.reconcile();
    expect(simulation.condition("Progressing")).toMatchObject({ status: "True", reason: "ReplicaSetUpdated" });
    simulation.settle();
    expect(simulation.condition("Progressing")).toMatchObject({
      reason: "NewReplicaSetAvailable",
      message: `ReplicaSet "${name}" has successfully progressed.`,
    });
  });

  test("pausing suspends the progress deadline and the rollout, but not scaling", () => {
    const simulation = new Simulation(newDeployment());
    simulation.settle();
    simulation.changeSpec({ paused: true, replicas: 5 });
    simulation.setImage("v2");
    simulation.settle();
    expect(simulation.sizes).toEqual({ v1: 5 });
    expect(simulation.condition("Progressing")).toMatchObject({ status: "Unknown", reason: "DeploymentPaused" });
    simulation.changeSpec({ paused: false });
    simulation.reconcile();
    expect(simulation.condition("Progressing")?.reason).not.toBe("DeploymentPaused");
    simulation.settle();
    expect(simulation.sizes).toEqual({ v1: 0, v2: 5 });
  });

  test("a ReplicaSet's ReplicaFailure condition propagates to the Deployment", () => {
    const simulation = new Simulation(newDeployment());
    simulation.reconcile();
    const [replicaSet] = simulation.replicaSets;
    const failure = { type: "ReplicaFailure", status: "True", reason: "FailedCreate", message: "quota" } as const;
    simulation.replicaSets = [{ ...replicaSet!, status: { replicas: 0, conditions: [failure] } }];
    simulation.reconcile();
    expect(simulation.condition("ReplicaFailure")).toMatchObject({
      status: "True",
      reason: "FailedCreate",
      message: "quota",
    });
  });

  test("a complete Deployment needs no updates", () => {
    const simulation = new Simulation(newDeployment());
    simulation.settle();
    const plan = simulation.plan();
    expect({ ...plan, status: undefined }).toEqual({
      create: undefined,
      update: [],
      remove: [],
      revision: undefined,
      status: undefined as never,
      requeueAfterMs: undefined,
    });
    expect(plan.status).toEqual(simulation.deployment.status!);
  });
});
