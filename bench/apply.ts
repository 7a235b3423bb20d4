/** Measures the CPU time and storage that managedFields add for a pod: `bun bench/apply.ts [-o json]`. */
import {
  applyConfiguration,
  applyVersionOf,
  runWithConversions,
  findResource,
  type KubeObject,
  managedFieldsOf,
  managedFieldsText,
  ownersAfterUpdate,
  ownersBeforeUpdate,
} from "#api/index.ts";
import { cloneJson } from "#lib/base/index.ts";
import { pod } from "#test/integration/apiserver/fixtures.ts";
import { printResults } from "./support/agent.ts";

const definition = findResource({ group: "", version: "v1", plural: "pods" })!;
const requested = applyVersionOf(definition, "");
const versions = { requested, find: () => requested };
/** One version is served, so nothing is converted. */
const decided = <T>(decision: Parameters<typeof runWithConversions<T>>[0]): T =>
  runWithConversions(decision, ({ object }) => object) as T;
const by = { manager: "bench", operation: "Update", apiVersion: "v1", subresource: "" } as const;
const write = { versions, by, time: "2026-01-01T00:00:00Z" };

const object: KubeObject = pod("web-1", {}, { labels: { app: "web", "pod-template-hash": "6d4cf56db6" } });
definition.defaults?.(object);
const create = () =>
  managedFieldsOf(decided(ownersAfterUpdate({ ...write, owners: new Map(), old: undefined, next: object })))!;
const entries = create();
const owners = ownersBeforeUpdate(entries, undefined);
const changed = cloneJson(object);
changed.metadata.annotations = { "example.com/a": "b" };
const live = { ...object, metadata: { ...object.metadata, managedFields: entries } };
const configuration = pod("web-1", { hostname: "web" });

const steps: Readonly<Record<string, () => unknown>> = {
  "owners of a new pod": create,
  "… as the text that is stored": () => managedFieldsText(entries),
  "owners after an annotation": () => decided(ownersAfterUpdate({ ...write, owners, old: object, next: changed })),
  "an apply that adds a field": () =>
    decided(
      applyConfiguration({
        ...write,
        live,
        configuration,
        kind: definition,
        force: false,
        by: { ...by, manager: "other", operation: "Apply" },
      }),
    ),
};
printResults({
  ...Object.fromEntries(Object.entries(steps).map(([name, step]) => [`${name}, µs`, microseconds(step)])),
  "a new pod, bytes": JSON.stringify(object).length,
  "with managedFields, bytes": JSON.stringify(live).length,
});

/** Returns the fastest of many rounds, because other load on the machine can only slow a round down. */
function microseconds(step: () => unknown): number {
  const times = 5_000;
  let best = Infinity;
  for (let round = 0; round < 20; round++) {
    const before = process.cpuUsage();
    for (let time = 0; time < times; time++) step();
    const { user, system } = process.cpuUsage(before);
    best = Math.min(best, (user + system) / times);
  }
  return best;
}
