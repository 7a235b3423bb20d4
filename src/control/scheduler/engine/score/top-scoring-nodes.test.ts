/** The random clusters of test/scheduler are small. Here the nodes fill several blocks. */
import { expect, test } from "bun:test";
import { selectorFromLabels } from "#api/index.ts";
import type { Affinity } from "#api/types/core.v1.ts";
import { planScheduling } from "../../plain/plan.ts";
import type { PodTemplate } from "../../state/pod-template.ts";
import { testNode, testState, testPod } from "../../test-objects.ts";

/** Every fifth node has no zone. */
const zoneOf = (at: number): Record<string, string> =>
  at % 5 === 0 ? {} : { "topology.kubernetes.io/zone": `z${at % 5}` };
const nodeOf = (at: number) => testNode(`n${at}`, { cpu: String(2 + (at % 3)), labels: zoneOf(at) });

const awayFromEachOther: Affinity = {
  podAntiAffinity: {
    requiredDuringSchedulingIgnoredDuringExecution: [
      { labelSelector: { matchLabels: { app: "lonely" } }, topologyKey: "kubernetes.io/hostname" },
    ],
  },
};
const lonely = { requests: { cpu: "200m" }, labels: { app: "lonely" }, spec: { affinity: awayFromEachOther } };
const sociable = { requests: { cpu: "700m" } };
const ofService = { requests: { cpu: "100m" }, labels: { app: "web" } };
const templates = [lonely, sociable, ofService, ofService];
const selector = selectorFromLabels({ app: "web" });
const spreadSelector = ({ labels }: PodTemplate) => (labels?.app === "web" ? selector : undefined);

test("with many nodes the engine finds the same best node as the reference implementation, while nodes and pods churn", () => {
  const nodes = Array.from({ length: 200 }, (_, at) => nodeOf(at));
  const { cluster, snapshot, engine } = testState(nodes, [], { listers: { spreadSelector } });
  const chosen = new Set<string>();
  for (let at = 0; at < 400; at++) {
    const info = cluster.podInfo(testPod(`p${at}`, templates[at % templates.length]));
    const seed = Math.imul(at, 0x9e3779b1) >>> 0;
    const decision = engine.decide(info, { seed });
    const planned = planScheduling(info, snapshot, { seed });
    if (decision.type !== "bind" || planned.type !== "bind") throw new Error("there is room for all");
    expect(decision.nodeName).toBe(planned.nodeName);
    chosen.add(decision.nodeName);
    cluster.assume(info, decision.nodeName);
    if (at % 50 === 20) cluster.deleteNode(`n${at}`);
    if (at % 50 === 40) cluster.putNode(nodeOf(at - 20));
    if (at % 7 === 0) cluster.deletePod(`pod-p${at - 7}`);
  }
  expect(chosen.size).toBeGreaterThan(150);
});

test("different seeds break score ties differently", () => {
  const { cluster, engine } = testState(Array.from({ length: 130 }, (_, at) => testNode(`n${at}`)));
  const info = cluster.podInfo(testPod("p"));
  const nodeNames = Array.from({ length: 130 }, (_, seed) => engine.decide(info, { seed }));
  expect(new Set(nodeNames.map((each) => each.type === "bind" && each.nodeName)).size).toBe(130);
});
