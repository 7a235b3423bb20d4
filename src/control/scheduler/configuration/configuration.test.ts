import { describe, expect, test } from "bun:test";
import { parseYamlDocuments } from "#api/index.ts";
import { parseSchedulerConfiguration } from "./configuration.ts";
import { planScheduling } from "../plain/plan.ts";
import { defaultProfile } from "./default-profile.ts";
import { defaultBackoff } from "../queue/scheduling-queue.ts";
import { testNode, testState, testPod } from "../test-objects.ts";

const header = "apiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration\n";
const parse = (text: string) => parseSchedulerConfiguration(parseYamlDocuments(header + text)[0]);

describe("a KubeSchedulerConfiguration", () => {
  test("an empty configuration uses the defaults", () => {
    expect(parse("")).toEqual({ profiles: [defaultProfile], backoff: defaultBackoff, extenders: [] });
  });

  test("each profile has its own name and plugins", () => {
    const { profiles } = parse(`
profiles:
- schedulerName: default-scheduler
- schedulerName: no-scoring-scheduler
  plugins:
    preScore: { disabled: [{ name: "*" }] }
    score: { disabled: [{ name: "*" }] }
- schedulerName: picky
  plugins:
    multiPoint: { disabled: [{ name: ImageLocality }], enabled: [{ name: TaintToleration, weight: 7 }] }
    postFilter: { disabled: [{ name: DefaultPreemption }] }
`);
    expect(profiles[0]).toEqual(defaultProfile);
    expect([profiles[1]!.weights.size, profiles[1]!.filters]).toEqual([0, defaultProfile.filters]);
    const { weights, filters } = profiles[2]!;
    expect([weights.get("TaintToleration"), weights.has("ImageLocality"), filters.has("DefaultPreemption")]).toEqual([
      7,
      false,
      false,
    ]);
  });

  test("MostAllocated fills one node before the next", () => {
    const { profiles } = parse(`
profiles:
- pluginConfig:
  - name: NodeResourcesFit
    args:
      scoringStrategy:
        type: RequestedToCapacityRatio
        resources: [{ name: example.test/gpu, weight: 3 }, { name: cpu, weight: 1 }]
        requestedToCapacityRatio: { shape: [{ utilization: 0, score: 0 }, { utilization: 100, score: 10 }] }
`);
    const nodes = ["a", "b"].map((name) => testNode(name, { extended: { "example.test/gpu": "8" } }));
    const asks = { requests: { cpu: "1", "example.test/gpu": "2" } };
    const decide = (profile = defaultProfile) => {
      const { cluster, snapshot, engine } = testState(nodes, [testPod("o", { on: "a", ...asks })], { profile });
      const info = cluster.podInfo(testPod("p", asks));
      const planned = planScheduling(info, snapshot, { seed: 1 });
      expect(planned).toMatchObject(engine.decide(info, { seed: 1 }));
      return planned.type === "bind" && planned.nodeName;
    };
    expect([decide(), decide(profiles[0])]).toEqual(["b", "a"]);
  });

  test("all validation errors are reported together", () => {
    expect(() =>
      parse(`
leaderElection: { leaderElect: false }
profiles:
- plugins: { score: { enabled: [{ name: Coscheduling }] }, permit: {} }
  pluginConfig: [{ name: InterPodAffinity, args: { hardPodAffinityWeight: 101 } }]
- {}
`),
    ).toThrow(
      [
        /leaderElection: not supported here; .*/,
        /profiles\[0\]\.plugins\.permit: not supported here; .*/,
        /profiles\[0\]\.plugins\.score\.enabled\[0\]\.name: no plugin "Coscheduling"; .*/,
        /profiles\[0\]\.pluginConfig\[0\]\.args\.hardPodAffinityWeight: expected a whole number from 0 to 100/,
        /profiles: two profiles are called "default-scheduler"/,
      ].reduce((all, each) => new RegExp(`${all.source}\n${each.source}`)),
    );
    expect(() => parseSchedulerConfiguration({ kind: "Pod" })).toThrow("expected KubeSchedulerConfiguration");
  });
});

test("percentageOfNodesToScore ends the search early", () => {
  const nodes = Array.from({ length: 300 }, (_, at) => testNode(`n${at}`, { cpu: at === 299 ? "64" : "4" }));
  const decide = (percentageOfNodesToScore?: number) => {
    const profile = { ...defaultProfile, ...(percentageOfNodesToScore ? { percentageOfNodesToScore } : {}) };
    const { cluster, engine } = testState(nodes, [], { profile });
    const decision = engine.decide(cluster.podInfo(testPod("p", { requests: { cpu: "2" } })), { seed: 1 });
    return decision.type === "bind" && decision.nodeName;
  };
  expect(decide()).toBe("n299");
  expect(decide(10)).not.toBe("n299");
});
