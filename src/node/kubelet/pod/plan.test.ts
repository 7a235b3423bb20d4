import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import type { Container, Pod, PodSpec, PodStatus } from "#api/types/core.v1.ts";
import type { ContainerStatus, SandboxStatus } from "#node/runtime/index.ts";
import { notResized } from "../resize/pod-resize.ts";
import {
  isContainerLive,
  planPod,
  type PodAction,
  type PodPlan,
  type PodView,
  containerStartKey,
  type VolumesState,
} from "./plan.ts";
import { podStatusOf } from "./pod-status.ts";
import type { LastStartAttempt } from "./start-history.ts";

const container = (name: string, extra: Partial<Container> = {}): Container => ({ name, image: "i:1", ...extra });

/**
 * A model of a pod and a runtime, reduced to the state that a plan depends on. `step` plans and applies the actions
 * immediately. Tests change the state between steps.
 */
class Machine {
  pod: Pod;
  nowMs = 1_000_000;
  termination: PodView["termination"];
  sandboxes: SandboxStatus[] = [];
  readonly stoppedSandboxes = new Set<string>();
  containers: ContainerStatus[] = [];
  volumes: VolumesState = { type: "unmounted" };
  readonly lastStarts = new Map<string, LastStartAttempt>();
  readonly failing = new Set<string>();
  readonly transcript: string[] = [];
  #ids = 0;

  constructor(spec: Partial<PodSpec>) {
    this.pod = {
      metadata: { name: "p", namespace: "default", uid: "u", generation: 1 },
      spec: { containers: [container("app")], ...spec },
    };
  }

  view(busy: ReadonlySet<string> = new Set()): PodView {
    const { nowMs, pod, termination, sandboxes, stoppedSandboxes, containers, volumes, lastStarts } = this;
    const probes = () => ({ started: true, ready: true });
    const unused = { sandboxRetryAtMs: 0, round: 0, resize: notResized, replaced: new Map() };
    return {
      nowMs,
      pod,
      termination,
      sandboxes,
      stoppedSandboxes,
      containers,
      busy,
      volumes,
      lastStarts,
      probes,
      ...unused,
    };
  }

  plan(): PodPlan {
    return planPod(this.view());
  }

  /** Performs all actions of the plan. */
  step(): PodPlan {
    const plan = this.plan();
    for (const action of plan.actions) this.perform(action);
    return plan;
  }

  /** Steps until the plan has no more actions at this time. */
  settle(): PodPlan {
    for (let round = 0; round < 200; round++) {
      const plan = this.step();
      if (plan.actions.length === 0) return plan;
    }
    throw new Error(`does not settle: ${this.transcript.slice(-10).join("; ")}`);
  }

  exit(name: string, exitCode: number): void {
    this.containers = this.containers.map((each) =>
      each.name === name && isContainerLive(each)
        ? { ...each, state: "exited", exitCode, finishedAtMs: this.nowMs }
        : each,
    );
  }

  killSandbox(): void {
    this.sandboxes = this.sandboxes.map((each, index) => (index === 0 ? { ...each, state: "notReady" } : each));
    for (const { name } of this.containers) this.exit(name, 137);
  }

  status(): PodStatus {
    const view = this.view();
    const plan = planPod(view);
    return podStatusOf({
      view,
      plan,
      runtimeName: "test",
      features: { recursiveReadOnlyMounts: true },
      hostIps: ["192.0.2.1"],
      acceptedAtMs: 0,
      terminationMessages: new Map(),
    });
  }

  perform(action: PodAction): void {
    this.transcript.push(describe_(action));
    switch (action.type) {
      case "setUpVolumes":
        this.volumes = { type: "mounted", isStale: false };
        return;
      case "unmountClaims":
        this.volumes = { type: "failed", retryAtMs: 0 };
        return;
      case "tearDownVolumes":
        this.volumes = { type: "unmounted" };
        return;
      case "runSandbox":
        this.sandboxes = [this.#sandbox(action.attempt), ...this.sandboxes];
        return;
      case "stopSandbox":
        this.stoppedSandboxes.add(action.sandboxId);
        this.sandboxes = this.sandboxes.map((each) =>
          each.id === action.sandboxId ? { ...each, state: "notReady" } : each,
        );
        return;
      case "removeSandbox":
        this.sandboxes = this.sandboxes.filter(({ id }) => id !== action.sandboxId);
        this.containers = this.containers.filter(({ sandboxId }) => sandboxId !== action.sandboxId);
        return;
      case "removeContainer":
        this.containers = this.containers.filter(({ id }) => id !== action.containerId);
        return;
      case "stopContainer":
        this.containers = this.containers.map((each) =>
          each.id === action.containerId ? { ...each, state: "exited", exitCode: 143, finishedAtMs: this.nowMs } : each,
        );
        return;
      case "startContainer": {
        const { name } = action.target.container;
        if (this.failing.has(name)) {
          this.lastStarts.set(name, {
            failure: { step: "pull", reason: "ErrImagePull", message: "", retryAtMs: this.nowMs + 10_000 },
          });
          return;
        }
        this.lastStarts.set(name, action.backoff ? { backoff: action.backoff } : {});
        this.containers = [...this.containers, this.#container(name, action.attempt, action.sandboxId)];
      }
    }
  }

  #sandbox(attempt: number): SandboxStatus {
    return {
      id: `s${attempt}`,
      podNamespace: "default",
      podName: "p",
      podUid: "u",
      attempt,
      state: "ready",
      createdAtMs: this.nowMs,
      ips: ["10.42.0.2"],
      labels: {},
      annotations: {},
    };
  }

  #container(name: string, attempt: number, sandboxId: string): ContainerStatus {
    return {
      id: `c${this.#ids++}`,
      sandboxId,
      name,
      attempt,
      state: "running",
      createdAtMs: this.nowMs,
      startedAtMs: this.nowMs,
      finishedAtMs: 0,
      exitCode: 0,
      signal: 0,
      reason: "",
      message: "",
      image: "i:1",
      imageId: "sha256:0",
      labels: {},
      annotations: {},
    };
  }
}

function describe_(action: PodAction): string {
  switch (action.type) {
    case "startContainer":
      return `start ${action.target.container.name}#${action.attempt}`;
    case "stopContainer":
      return `stop ${action.name}`;
    case "removeContainer":
      return `remove ${action.containerId}`;
    case "runSandbox":
      return `run sandbox #${action.attempt}`;
    case "stopSandbox":
    case "removeSandbox":
      return `${action.type === "stopSandbox" ? "stop" : "remove"} sandbox ${action.sandboxId}`;
    case "resize":
    case "runPreStop":
      return action.type;
    case "setUpVolumes":
      return "set up volumes";
    case "unmountClaims":
      return "unmount claims";
    case "tearDownVolumes":
      return "tear down volumes";
  }
}

test("a pod stopped by fencing has its PVCs unmounted until its fencing deadline is renewed", () => {
  const machine = new Machine({ volumes: [{ name: "data", persistentVolumeClaim: { claimName: "data" } }] });
  machine.settle();
  machine.pod.metadata.annotations = { "kubun.dev/fence-after": "10s" };
  machine.exit("app", 137);
  machine.containers = machine.containers.map((each) => ({ ...each, reason: "Fenced" }));
  machine.settle();
  expect(machine.transcript.at(-1)).toBe("unmount claims");
  expect(planPod({ ...machine.view(), holdsFence: true }).actions).toMatchObject([{ type: "setUpVolumes" }]);
});

describe("pod sync action order", () => {
  const sidecar = (name: string) => container(name, { restartPolicy: "Always" });
  const cases: readonly {
    readonly name: string;
    readonly spec: Partial<PodSpec>;
    readonly act?: (machine: Machine) => void;
    readonly transcript: readonly string[];
    readonly phase: PodStatus["phase"];
  }[] = [
    {
      name: "a plain pod",
      spec: { containers: [container("a"), container("b")] },
      transcript: ["set up volumes", "run sandbox #0", "start a#0", "start b#0"],
      phase: "Running",
    },
    {
      name: "init containers and sidecars",
      spec: { initContainers: [container("i"), sidecar("s"), container("j")], containers: [container("a")] },
      act(machine) {
        machine.settle();
        machine.exit("i", 0);
        machine.settle();
        machine.exit("j", 0);
      },
      transcript: ["set up volumes", "run sandbox #0", "start i#0", "start s#0", "start j#0", "start a#0"],
      phase: "Running",
    },
    {
      name: "a finished pod comes down, sidecars last",
      spec: { restartPolicy: "Never", initContainers: [sidecar("s"), sidecar("t")] },
      act(machine) {
        machine.settle();
        machine.exit("app", 0);
      },
      transcript: [
        "set up volumes",
        "run sandbox #0",
        "start s#0",
        "start t#0",
        "start app#0",
        "stop t",
        "stop s",
        "stop sandbox s0",
        "tear down volumes",
      ],
      phase: "Succeeded",
    },
    {
      name: "OnFailure restarts what failed and leaves what succeeded",
      spec: { restartPolicy: "OnFailure", containers: [container("a"), container("b")] },
      act(machine) {
        machine.settle();
        machine.exit("a", 0);
        machine.exit("b", 1);
      },
      transcript: ["set up volumes", "run sandbox #0", "start a#0", "start b#0", "start b#1"],
      phase: "Running",
    },
    {
      name: "a dead sandbox is replaced, and init containers run again",
      spec: { initContainers: [container("i")] },
      act(machine) {
        machine.settle();
        machine.exit("i", 0);
        machine.settle();
        machine.killSandbox();
        machine.settle();
        machine.exit("i", 0);
      },
      transcript: [
        "set up volumes",
        "run sandbox #0",
        "start i#0",
        "start app#0",
        "run sandbox #1",
        "start i#1",
        "start app#1",
      ],
      phase: "Running",
    },
    {
      name: "a pod with restart policy Never starts no container again",
      spec: { restartPolicy: "Never" },
      act(machine) {
        machine.settle();
        machine.killSandbox();
      },
      transcript: ["set up volumes", "run sandbox #0", "start app#0", "stop sandbox s0", "tear down volumes"],
      phase: "Failed",
    },
    {
      name: "a container rule restarts one exit code only",
      spec: {
        restartPolicy: "Never",
        containers: [
          container("app", {
            restartPolicy: "Never",
            restartPolicyRules: [{ action: "Restart", exitCodes: { operator: "In", values: [42] } }],
          }),
        ],
      },
      act(machine) {
        machine.settle();
        machine.exit("app", 42);
        machine.settle();
        machine.exit("app", 1);
      },
      transcript: [
        "set up volumes",
        "run sandbox #0",
        "start app#0",
        "start app#1",
        "stop sandbox s0",
        "tear down volumes",
      ],
      phase: "Failed",
    },
  ];
  for (const { name, spec, act, transcript, phase } of cases) {
    test(name, () => {
      const machine = new Machine(spec);
      act?.(machine);
      machine.settle();
      expect(machine.transcript).toEqual([...transcript]);
      expect(machine.status().phase).toBe(phase);
    });
  }
});

describe("after a fault or an update", () => {
  const initContainers = [container("i")];

  function started(spec: Partial<PodSpec>): Machine {
    const machine = new Machine(spec);
    machine.settle();
    return machine;
  }

  function initialized(spec: Partial<PodSpec> = {}): Machine {
    const machine = started({ initContainers, ...spec });
    machine.exit("i", 0);
    machine.settle();
    machine.pod.status = machine.status();
    return machine;
  }

  function nextActions(machine: Machine): readonly string[] {
    const { length } = machine.transcript;
    machine.settle();
    return machine.transcript.slice(length);
  }

  function changeLast(machine: Machine, change: Partial<ContainerStatus>): void {
    machine.containers.push({ ...machine.containers.pop()!, ...change });
  }

  test("the sandbox is not recreated with restartPolicy Never", () => {
    const machine = started({ restartPolicy: "Never", initContainers });
    machine.exit("i", 0);
    machine.killSandbox();
    expect(nextActions(machine)).toEqual(["stop sandbox s0", "tear down volumes"]);
    expect(machine.status().phase).toBe("Failed");
  });

  test.each([true, false])("a restartPolicy Never pod fails if its containers are lost (sandbox too: %p)", (isAll) => {
    const machine = initialized({ restartPolicy: "Never" });
    machine.containers = [];
    if (isAll) machine.sandboxes = [];
    expect(nextActions(machine).join()).not.toMatch(/start|run/);
    expect(machine.status()).toMatchObject({
      phase: "Failed",
      containerStatuses: [{ state: { terminated: { reason: "ContainerStatusUnknown" } } }],
    });
  });

  test("completed containers stay completed when their runtime records are pruned", () => {
    const machine = initialized({ restartPolicy: "OnFailure", containers: [container("a"), container("b")] });
    machine.exit("a", 0);
    const before = (machine.pod.status = machine.status());
    machine.containers = machine.containers.filter(isContainerLive);
    expect(nextActions(machine)).toEqual([]);
    expect(machine.status()).toEqual(before);
  });

  test("a container that outlives its sandbox gets its grace period before the sandbox is replaced", () => {
    const machine = started({});
    machine.sandboxes = [{ ...machine.sandboxes[0]!, state: "notReady" }];
    expect(machine.plan().actions).toMatchObject([{ type: "stopContainer", deadlineMs: machine.nowMs + 30_000 }]);
  });

  test("a pod without a sandbox stays initialized", () => {
    const machine = initialized();
    machine.killSandbox();
    expect(machine.status().conditions![0]).toMatchObject({ status: "False", reason: "PodSandboxNotReady" });
    machine.settle();
    expect(machine.status().conditions![1]).toMatchObject({ type: "Initialized", status: "True" });
  });

  test("a container in an unknown state is unready, and is restarted", () => {
    const machine = started({});
    changeLast(machine, { state: "unknown" });
    expect(machine.status().containerStatuses).toMatchObject([{ ready: false }]);
    expect(nextActions(machine)).toEqual(["stop app", "start app#1"]);
  });

  test("an image update does not interrupt an init container", () => {
    const machine = started({ initContainers });
    changeLast(machine, { annotations: { "io.kubernetes.container.hash": "old" } });
    expect(nextActions(machine)).toEqual([]);
  });

  test.each([
    ["Always", "start i#1"],
    ["Never", "stop sandbox s0"],
  ] as const)("an OOM kill fails an init container that exits with 0 (%s)", (restartPolicy, action) => {
    const machine = started({ initContainers, restartPolicy });
    changeLast(machine, { state: "exited", reason: "OOMKilled" });
    expect(nextActions(machine)[0]).toBe(action);
  });

  test("a sidecar that has started once does not block initialization", () => {
    const machine = started({ initContainers: [container("s", { restartPolicy: "Always" }), container("i")] });
    machine.failing.add("s");
    machine.exit("s", 1);
    machine.exit("i", 0);
    expect(nextActions(machine)).toContain("start app#0");
  });

  test.each([
    ["1Gi", []],
    ["2Gi", ["start app#6"]],
  ])("only a resize ends the restart backoff (%s)", (memory, expected) => {
    const machine = started({ containers: [container("app", { resources: { limits: { memory } } })] });
    changeLast(machine, {
      attempt: 5,
      annotations: { "kubun.dev/initial-resources": '{"own":{"limits":{"memory":"1Gi"}}}' },
    });
    machine.exit("app", 137);
    expect(nextActions(machine)).toEqual(expected);
  });

  test("a pod that is deleted before it starts reports its first init container as terminated", () => {
    const machine = new Machine({ initContainers: [container("i"), container("j")] });
    machine.termination = { deadlineMs: 0 };
    expect(machine.status().initContainerStatuses).toMatchObject([
      { state: { terminated: { exitCode: 137 } } },
      { state: { waiting: {} } },
    ]);
  });
});

test("one container starts at a time", () => {
  const machine = new Machine({ containers: [container("a"), container("b")] });
  machine.step();
  expect(machine.plan().actions.map(describe_)).toEqual(["start a#0"]);
  const busy = new Set(["start", containerStartKey("a")]);
  expect(planPod(machine.view(busy)).actions).toEqual([]);
});

test("restart counts resume from the pod status when the runtime has no records", () => {
  const machine = new Machine({});
  machine.pod.status = {
    containerStatuses: [
      {
        name: "app",
        ready: true,
        restartCount: 4,
        image: "",
        imageID: "",
        state: { running: { startedAt: "2026-01-01T00:00:00Z" } },
      },
    ],
  };
  machine.settle();
  expect(machine.transcript).toContain("start app#5");
});

test("a pod in a terminal phase is not restarted", () => {
  const machine = new Machine({});
  machine.pod.status = { phase: "Succeeded" };
  expect(machine.settle()).toMatchObject({ actions: [], terminated: true });
});

test("all containers, including sidecars, are stopped at once when the termination grace period expires", () => {
  const machine = new Machine({ initContainers: [container("s", { restartPolicy: "Always" })] });
  machine.settle();
  machine.termination = { deadlineMs: machine.nowMs + 1000 };
  expect(machine.plan().actions.map(describe_)).toEqual(["stop app"]);
  machine.nowMs += 1000;
  expect(machine.plan().actions.map(describe_).sort()).toEqual(["stop app", "stop s"]);
});

describe("after any sequence of events", () => {
  const names = ["i", "s", "a", "b"];
  const spec: fc.Arbitrary<Partial<PodSpec>> = fc.record({
    restartPolicy: fc.constantFrom("Always" as const, "OnFailure" as const, "Never" as const),
    initContainers: fc.subarray([container("i"), container("s", { restartPolicy: "Always" })]),
    containers: fc.constantFrom([container("a")], [container("a"), container("b")]),
  });
  const happening = fc.oneof(
    fc.record({
      type: fc.constant("exit" as const),
      name: fc.constantFrom(...names),
      code: fc.constantFrom(0, 0, 1, 137),
    }),
    fc.record({ type: fc.constant("time" as const), ms: fc.constantFrom(0, 500, 10_000, 60_000, 700_000) }),
    fc.record({ type: fc.constant("fail" as const), name: fc.constantFrom(...names) }),
    fc.record({ type: fc.constant("fix" as const), name: fc.constantFrom(...names) }),
    fc.record({ type: fc.constant("step" as const) }),
    fc.record({ type: fc.constant("sandbox" as const) }),
    fc.record({ type: fc.constant("forget" as const) }),
  );

  function happen(machine: Machine, event: typeof happening extends fc.Arbitrary<infer E> ? E : never): void {
    switch (event.type) {
      case "exit":
        return machine.exit(event.name, event.code);
      case "time":
        machine.nowMs += event.ms;
        return;
      case "fail":
        machine.failing.add(event.name);
        return;
      case "fix":
        machine.failing.delete(event.name);
        return;
      case "step":
        machine.step();
        return;
      case "sandbox":
        return machine.killSandbox();
      case "forget":
        // The kubelet restarts and loses its in-memory state, but the runtime does not.
        machine.lastStarts.clear();
        machine.volumes = { type: "unmounted" };
        return;
    }
  }

  /** Invariants 1 and 2 of plan.ts. */
  function checkInstances(machine: Machine, attempts: Map<string, number>): void {
    for (const name of names) {
      const live = machine.containers.filter((each) => each.name === name && isContainerLive(each));
      expect(live.length).toBeLessThanOrEqual(1);
      const attempt = Math.max(
        -1,
        ...machine.containers.filter((each) => each.name === name).map((each) => each.attempt),
      );
      expect(attempt).toBeGreaterThanOrEqual(attempts.get(name) ?? -1);
      attempts.set(name, attempt);
    }
    expect(machine.plan().actions.filter(({ type }) => type === "startContainer").length).toBeLessThanOrEqual(1);
  }

  test("no container has two instances, restart counts increase, and the pod converges", async () => {
    await fc.assert(
      fc.property(spec, fc.array(happening, { maxLength: 40 }), (given, events) => {
        const machine = new Machine(given);
        const attempts = new Map<string, number>();
        for (const event of events) {
          happen(machine, event);
          checkInstances(machine, attempts);
        }
        // Without further faults, every container runs, or the pod has terminated.
        machine.failing.clear();
        let plan = machine.settle();
        for (let round = 0; plan.wakeAtMs !== undefined && round < 100; round++) {
          machine.nowMs = Math.max(machine.nowMs, plan.wakeAtMs);
          for (const { name, state } of machine.containers) {
            const isInit = given.initContainers?.some((each) => each.name === name && !each.restartPolicy);
            if (isInit && state === "running") machine.exit(name, 0);
          }
          plan = machine.settle();
          checkInstances(machine, attempts);
        }
        const init = machine.containers.some(({ name, state }) => name === "i" && state === "running");
        const live = (name: string) => machine.containers.some((each) => each.name === name && isContainerLive(each));
        const done = (name: string) => machine.containers.some((each) => each.name === name && each.state === "exited");
        const isUp = given.containers!.every(({ name }) => live(name) || done(name));
        expect(init || isUp || plan.terminated).toBe(true);
        if (plan.finished) expect(plan.terminated && !machine.containers.some(isContainerLive)).toBe(true);
      }),
      { numRuns: 500 },
    );
  });

  test("a terminating pod starts no containers and eventually stops", async () => {
    await fc.assert(
      fc.property(spec, fc.array(happening, { maxLength: 20 }), (given, events) => {
        const machine = new Machine(given);
        for (const event of events) happen(machine, event);
        machine.termination = { deadlineMs: machine.nowMs + 30_000 };
        const began = machine.transcript.length;
        const plan = machine.settle();
        expect(plan.terminated).toBe(true);
        expect(machine.containers.filter(isContainerLive)).toEqual([]);
        expect(machine.transcript.slice(began).filter((line) => /^(start|run)/.test(line))).toEqual([]);
      }),
      { numRuns: 300 },
    );
  });

  test("planning is deterministic", async () => {
    await fc.assert(
      fc.property(spec, fc.array(happening, { maxLength: 20 }), (given, events) => {
        const machine = new Machine(given);
        for (const event of events) happen(machine, event);
        expect(machine.plan()).toEqual(machine.plan());
      }),
    );
  });
});

test("an init container that succeeds is not restarted, even if a restart rule matches", () => {
  const restartPolicyRules = [{ action: "Restart", exitCodes: { operator: "NotIn", values: [1] } }];
  const machine = new Machine({ initContainers: [container("init", { restartPolicy: "Never", restartPolicyRules })] });
  machine.settle();
  machine.exit("init", 0);
  machine.settle();
  expect(machine.transcript.slice(2)).toEqual(["start init#0", "start app#0"]);
});

test("an unmet readiness gate sets the reason ReadinessGatesNotReady", () => {
  const machine = new Machine({ readinessGates: [{ conditionType: "example.com/gate" }] });
  machine.settle();
  expect(machine.status().conditions!.find(({ type }) => type === "Ready")!.reason).toBe("ReadinessGatesNotReady");
});
