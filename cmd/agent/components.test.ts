import { expect, test } from "bun:test";
import { probeComponent } from "#api/kubun/index.ts";
import { adminSocketServer, endNode, nodeIdentity, onStartedOffline } from "#app/common/node.ts";
import { validateComponentList, stableDependenciesOf } from "#app/components/validate-list.ts";
import type { ComponentList } from "#app/components/component.ts";
import { ownRunner } from "#app/components/runner.ts";
import { leadership } from "#app/leader/leadership.ts";
import { leaderKey, onSettled } from "#app/leader/term.ts";
import { serverComposition } from "#app/server/composition.ts";
import { leaderComponents } from "./leader.ts";
import { serverComponents } from "./server.ts";
import { workerComponents } from "./worker.ts";

const given = [ownRunner, adminSocketServer, nodeIdentity, endNode, onStartedOffline, serverComposition];
const valuesOf = (list: ComponentList) => list.flat().flatMap(stableDependenciesOf);

test("every server and worker component comes after its dependencies", () => {
  expect(validateComponentList(serverComponents, "agent", given)).toEqual([]);
  expect(validateComponentList(workerComponents, "agent", given)).toEqual([]);
});

test("leader components depend only on components that start before leader election", () => {
  const before = valuesOf(serverComponents.slice(0, serverComponents.indexOf(leadership)));
  expect(validateComponentList(leaderComponents, "leader", [...given, ...before, leaderKey, onSettled])).toEqual([]);
});

test("component names are unique within the agent process", () => {
  for (const list of [[...serverComponents, ...leaderComponents], workerComponents]) {
    const names = list.flat().map(({ name }) => name);
    expect(names.filter((name, at) => names.indexOf(name) !== at)).toEqual([]);
  }
});

test("no agent component shares the network probe's name, because other nodes probe a node that reports that condition", () => {
  expect([...serverComponents, ...workerComponents].flat().map(({ name }) => name)).not.toContain(probeComponent);
});

test("component names are kebab-case, because they are used as log fields and metric labels", () => {
  const names = [...serverComponents, ...leaderComponents, ...workerComponents].flat().map(({ name }) => name);
  expect(names.filter((name) => !/^[a-z]+(-[a-z]+)*$/.test(name))).toEqual([]);
});
