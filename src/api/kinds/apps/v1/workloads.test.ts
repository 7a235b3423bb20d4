import { describe, expect, test } from "bun:test";
import { KindTester, ago, minute } from "#test/conformance/kinds/harness.ts";
import type { UntypedJson } from "#test/conformance/kinds/harness.ts";
import { deployments } from "./deployment.ts";
import { replicaSets } from "./replicaset.ts";

type Case = readonly [string, (spec: UntypedJson) => void, readonly string[]];

const template = {
  metadata: { labels: { app: "web", tier: "front" } },
  spec: {
    containers: [
      { name: "a", image: "nginx:1" },
      { name: "b", image: "busybox:1", resources: { limits: { cpu: "1" } } },
    ],
  },
};
const metadata = { name: "web", namespace: "default", creationTimestamp: ago(5 * minute) };
const selector = { matchLabels: { app: "web" } };

describe("Deployment", () => {
  const check = new KindTester(deployments, { metadata, spec: { selector, template } });

  test("sets the same defaults as upstream, and does not default the template's requests from limits", () => {
    const { spec, status } = check.created();
    expect(check.create()).toEqual([]);
    expect(status).toEqual({});
    expect(spec).toMatchObject({
      replicas: 1,
      revisionHistoryLimit: 10,
      progressDeadlineSeconds: 600,
      strategy: { type: "RollingUpdate", rollingUpdate: { maxSurge: "25%", maxUnavailable: "25%" } },
    });
    expect(spec.template.spec).toEqual({
      containers: [
        {
          name: "a",
          image: "nginx:1",
          imagePullPolicy: "IfNotPresent",
          resources: {},
          terminationMessagePath: "/dev/termination-log",
          terminationMessagePolicy: "File",
        },
        {
          name: "b",
          image: "busybox:1",
          imagePullPolicy: "IfNotPresent",
          resources: { limits: { cpu: "1" } },
          terminationMessagePath: "/dev/termination-log",
          terminationMessagePolicy: "File",
        },
      ],
      dnsPolicy: "ClusterFirst",
      restartPolicy: "Always",
      schedulerName: "default-scheduler",
      securityContext: {},
      terminationGracePeriodSeconds: 30,
    });
  });

  test("defaulting keeps explicit values, and sets no rollingUpdate for Recreate", () => {
    const strategyOf = (strategy: object): object =>
      check.created((object) => (object.spec.strategy = strategy)).spec.strategy;
    expect(strategyOf({ rollingUpdate: { maxSurge: 0 } })).toEqual({
      type: "RollingUpdate",
      rollingUpdate: { maxSurge: 0, maxUnavailable: "25%" },
    });
    expect(strategyOf({ type: "Recreate" })).toEqual({ type: "Recreate" });
    expect(check.created((object) => (object.spec.replicas = 0)).spec.replicas).toBe(0);
  });

  test.each<Case>([
    [
      "no selector",
      (spec) => delete spec.selector,
      [
        "spec.selector: Required value",
        'spec.template.metadata.labels: Invalid value: {"app":"web","tier":"front"}: `selector` does not match template `labels`',
      ],
    ],
    [
      "an empty selector",
      (spec) => (spec.selector = {}),
      ["spec.selector: Invalid value: {}: empty selector is invalid for deployment"],
    ],
    [
      "a selector that does not match the template",
      (spec) => (spec.selector.matchLabels.app = "other"),
      [
        'spec.template.metadata.labels: Invalid value: {"app":"web","tier":"front"}: `selector` does not match template `labels`',
      ],
    ],
    [
      "an invalid selector",
      (spec) => (spec.selector.matchExpressions = [{ key: "a", operator: "Near" }]),
      ['spec.selector.matchExpressions[0].operator: Invalid value: "Near": not a valid selector operator'],
    ],
    [
      "negative replicas",
      (spec) => (spec.replicas = -1),
      ["spec.replicas: Invalid value: -1: must be greater than or equal to 0"],
    ],
    [
      "no containers",
      (spec) => (spec.template.spec.containers = []),
      ["spec.template.spec.containers: Required value"],
    ],
    [
      "another restart policy than Always",
      (spec) => (spec.template.spec.restartPolicy = "Never"),
      ['spec.template.spec.restartPolicy: Unsupported value: "Never": supported values: "Always"'],
    ],
    [
      "activeDeadlineSeconds in the template",
      (spec) => (spec.template.spec.activeDeadlineSeconds = 5),
      ["spec.template.spec.activeDeadlineSeconds: Forbidden: activeDeadlineSeconds in ReplicaSet is not Supported"],
    ],
    [
      "maxSurge and maxUnavailable both 0",
      (spec) => (spec.strategy = { rollingUpdate: { maxSurge: "0%", maxUnavailable: 0 } }),
      ["spec.strategy.rollingUpdate.maxUnavailable: Invalid value: 0: may not be 0 when `maxSurge` is 0"],
    ],
    [
      "maxUnavailable above 100%",
      (spec) => (spec.strategy = { rollingUpdate: { maxUnavailable: "101%" } }),
      ['spec.strategy.rollingUpdate.maxUnavailable: Invalid value: "101%": must not be greater than 100%'],
    ],
    [
      "an invalid percentage",
      (spec) => (spec.strategy = { rollingUpdate: { maxSurge: "many" } }),
      [
        "spec.strategy.rollingUpdate.maxSurge: Invalid value: \"many\": a valid percent string must be a numeric string followed by an ending '%' (e.g. '1%',  or '93%', regex used for validation is '[0-9]+%')",
      ],
    ],
    [
      "rolling update settings with the strategy Recreate",
      (spec) => (spec.strategy = { type: "Recreate", rollingUpdate: {} }),
      ["spec.strategy.rollingUpdate: Forbidden: may not be specified when strategy `type` is 'Recreate'"],
    ],
    [
      "an unknown strategy",
      (spec) => (spec.strategy = { type: "Canary" }),
      ['spec.strategy: Unsupported value: {"type":"Canary"}: supported values: "Recreate", "RollingUpdate"'],
    ],
    [
      "a progress deadline below minReadySeconds",
      (spec) => Object.assign(spec, { minReadySeconds: 60, progressDeadlineSeconds: 60 }),
      ["spec.progressDeadlineSeconds: Invalid value: 60: must be greater than minReadySeconds"],
    ],
  ])("is rejected with %s", (_, change, expected) => {
    expect(check.create((object) => change(object.spec))).toEqual([...expected]);
  });

  test("only spec.selector is immutable", () => {
    expect(
      check.update((object) => {
        object.spec.selector = { matchLabels: { tier: "front" } };
      }),
    ).toEqual(['spec.selector: Invalid value: {"matchLabels":{"tier":"front"}}: field is immutable']);
    expect(check.update((object) => Object.assign(object.spec, { replicas: 5, paused: true }))).toEqual([]);
  });

  test("validates the status; a status update changes nothing else", () => {
    expect(
      check.statusUpdate((object) => (object.status = { replicas: 1, readyReplicas: 2, availableReplicas: 3 })),
    ).toEqual([
      "status.readyReplicas: Invalid value: 2: cannot be greater than status.replicas",
      "status.availableReplicas: Invalid value: 3: cannot be greater than status.replicas",
      "status.availableReplicas: Invalid value: 3: cannot be greater than readyReplicas",
    ]);
    const next = check.statusUpdated((object) => {
      object.spec.replicas = 9;
      object.metadata.labels = { a: "b" };
      object.status.replicas = 1;
    });
    expect([next.spec.replicas, next.metadata.labels, next.status.replicas]).toEqual([1, undefined, 1]);
    const old = check.created();
    old.status = { collisionCount: 2 };
    expect(check.statusUpdate((object) => (object.status = { collisionCount: 1 }), old)).toEqual([
      "status.collisionCount: Invalid value: 1: cannot be decremented",
    ]);
  });

  test("prints its table row", () => {
    const object = check.created((each) => (each.spec.replicas = 3));
    object.status = { replicas: 4, updatedReplicas: 2, readyReplicas: 3, availableReplicas: 3 };
    expect(check.row(object)).toEqual({
      Name: "web",
      Ready: "3/3",
      "Up-to-date": 2,
      Available: 3,
      Age: "5m",
      Containers: "a,b",
      Images: "nginx:1,busybox:1",
      Selector: "app=web",
    });
  });
});

describe("ReplicaSet", () => {
  const check = new KindTester(replicaSets, { metadata, spec: { selector, template } });

  test("has one replica by default", () => {
    expect(check.create()).toEqual([]);
    expect(check.created()).toMatchObject({ spec: { replicas: 1 }, status: { replicas: 0 } });
  });

  test.each<Case>([
    ["no template", (spec) => delete spec.template, ["spec.template: Required value"]],
    [
      "negative minReadySeconds",
      (spec) => (spec.minReadySeconds = -1),
      ["spec.minReadySeconds: Invalid value: -1: must be greater than or equal to 0"],
    ],
  ])("is rejected with %s", (_, change, expected) => {
    expect(check.create((object) => change(object.spec))).toEqual([...expected]);
  });

  test("spec.selector is immutable", () => {
    expect(check.update((object) => (object.spec.selector.matchLabels = { tier: "front" }))).toHaveLength(1);
  });

  test("validates the status, and supports field selectors on it", () => {
    expect(check.statusUpdate((object) => (object.status = { replicas: 1, fullyLabeledReplicas: 2 }))).toEqual([
      "status.fullyLabeledReplicas: Invalid value: 2: cannot be greater than status.replicas",
    ]);
    expect(replicaSets.selectableFields?.(check.created())).toEqual({ "status.replicas": "0" });
  });

  test("prints its table row", () => {
    const object = check.created();
    object.status = { replicas: 2, readyReplicas: 1 };
    expect(check.row(object)).toMatchObject({ Name: "web", Desired: 1, Current: 2, Ready: 1, Selector: "app=web" });
  });
});
