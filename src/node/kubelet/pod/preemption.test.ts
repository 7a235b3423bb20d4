import { expect, test } from "bun:test";
import type { Container, Pod } from "#api/types/core.v1.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { selectVictims } from "./preemption.ts";

const critical = 2_000_000_000;
const ports = [{ containerPort: 80, hostPort: 80 }];
const fixed = { cpu: "1", memory: "1Gi" };

const pod = (name: string, cpu: string, priority = 0, fields: Partial<Container> = {}): Pod => ({
  metadata: namespacedMeta({ name }),
  spec: { priority, containers: [{ name, resources: { requests: { cpu } }, ...fields }] },
});

const others = [
  pod("guaranteed", "1", 0, { resources: { requests: fixed, limits: fixed } }),
  pod("small", "1", 0, { ports }),
  pod("large", "2"),
  pod("best-effort", "0"),
  pod("system", "1", critical),
];

test.each<[string, Pod, string[]]>([
  ["nothing for an ordinary pod", pod("p", "1", critical - 1), []],
  ["a BestEffort pod for a pod slot", pod("p", "0", critical), ["best-effort"]],
  ["the smallest Burstable pod", pod("p", "1", critical), ["small"]],
  ["no more than needed", pod("p", "2", critical), ["large"]],
  ["Burstable pods before Guaranteed ones", pod("p", "3", critical), ["small", "large"]],
  ["nothing if a pod of equal priority is in the way", pod("p", "5", critical), []],
  ["a less critical pod", pod("p", "5", critical + 1), ["guaranteed", "small", "large", "system"]],
  ["nothing if a host port is taken", pod("p", "1", critical, { ports }), []],
])("the kubelet preempts %s", (_, preemptor, expected) => {
  const victims = selectVictims(preemptor, { others, allocatable: { cpu: "5", pods: "5" } });
  expect(victims.map(({ metadata }) => metadata.name)).toEqual(expected);
});
