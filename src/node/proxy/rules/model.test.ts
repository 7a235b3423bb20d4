/**
 * Applies random Services, endpoints and changes to a model of the kernel's sets. In any order of changes, the sets
 * must equal those of a fresh start, and packets must reach only endpoints that the API allows.
 */
import { expect, test } from "bun:test";
import * as fc from "fast-check";
import type { Service } from "#api/types/core.v1.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import { notReady, ready, service, slice, terminating, testNode } from "#test/netns/objects.ts";
import { recordNftChange, elementId, emptyNftState, planNftChange, planNftReplacement } from "./nft-diff.ts";
import { chainName, type SetElement } from "./nft-layout.ts";
import { planService } from "../plan.ts";
import { RuleTable } from "../rule-table.ts";

const options = { family: "IPv4" as const, nodeName: testNode, servedAddresses: new Set<string>() };

/** A model of nf_tables. Like the kernel, it rejects removing a missing element or adding an existing one. */
class Kernel {
  readonly elements = new Map<string, string>();

  remove(elements: Iterable<SetElement>): void {
    for (const each of elements) {
      if (!this.elements.delete(elementId(each))) throw new Error(`ENOENT ${elementId(each)}`);
    }
  }

  add(elements: Iterable<SetElement>): void {
    for (const each of elements) {
      if (this.elements.has(elementId(each))) throw new Error(`EEXIST ${elementId(each)}`);
      this.elements.set(
        elementId(each),
        each.data instanceof Uint8Array ? String(each.data) : JSON.stringify(each.data),
      );
    }
  }

  /**
   * Returns the possible outcomes for a packet: `reject`, `drop` or `address:port`. An empty address means a node port.
   */
  destinations(address: string, port: number, from: "inside" | "outside"): string[] {
    const key = `${address === "" ? "0.0.0.0" : address}.6.0.0.0.${port >> 8}.${port & 255}.0.0`;
    const refusal =
      this.elements.get(`refused/${key}`) ??
      (from === "outside" ? this.elements.get(`refused-outside/${key}`) : undefined);
    if (refusal !== undefined) return [refusal.includes("drop") ? "drop" : "reject"];
    const internal = from === "inside" ? this.elements.get(`services-internal/${key}`) : undefined;
    const chain = internal ?? this.elements.get(`services/${key}`);
    if (chain === undefined) return [];
    // A chain with affinity has the endpoints in its rules, and falls back on the same elements as the others.
    const ofTarget = new RegExp(`^endpoints/${key}\\.\\d+\\.0\\.${internal === undefined ? 0 : 16}\\.0$`);
    const count = chain.includes("affinity-")
      ? [...this.elements.keys()].filter((id) => ofTarget.test(id)).length
      : Number(/(\d+)"}$/.exec(chain)?.[1]);
    const offset = internal === undefined ? 0 : 1 << 20;
    return Array.from({ length: count }, (_, index) => {
      const number = offset + index;
      const bytes = [number & 255, (number >> 8) & 255, (number >> 16) & 255, number >> 24];
      const data = this.elements.get(`endpoints/${key}.${bytes.join(".")}`);
      if (data === undefined) return "nothing";
      const [a, b, c, d, high = 0, low = 0] = data.split(",").map(Number);
      return `${a}.${b}.${c}.${d}:${high * 256 + low}`;
    });
  }
}

interface World {
  readonly services: Map<string, Service>;
  readonly slices: Map<string, EndpointSlice[]>;
}

const names = ["a", "b", "c"] as const;
const anEndpoint = fc.record({
  address: fc.constantFrom("10.42.0.5", "10.42.0.6", "10.42.1.5", "10.42.1.6"),
  conditions: fc.constantFrom(ready, notReady, terminating),
});
const policy = fc.constantFrom("Cluster" as const, "Local" as const);
const aService = fc.record({
  internalTrafficPolicy: policy,
  externalTrafficPolicy: policy,
  sessionAffinity: fc.constantFrom("None" as const, "ClientIP" as const),
  nodePort: fc.constantFrom(0, 30080, 30081),
  // Conflicts: the first name wins.
  externalIPs: fc.constantFrom([], ["192.0.2.50"]),
});
const aStep = fc.record({
  name: fc.constantFrom(...names),
  service: fc.option(aService, { freq: 6 }),
  endpoints: fc.uniqueArray(anEndpoint, { maxLength: 4, selector: (each) => each.address }),
});

const vip = (name: string): string => `10.43.0.${name.charCodeAt(0)}`;
const nodeOf = (address: string): string => (address.startsWith("10.42.0.") ? testNode : "node-2");

test("incremental updates match a full sync, and packets reach only allowed endpoints", async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.array(aStep, { minLength: 1, maxLength: 3 }), { minLength: 1, maxLength: 12 }),
      (batches) => {
        const world: World = { services: new Map(), slices: new Map() };
        const table = new RuleTable();
        const kernel = new Kernel();
        const state = emptyNftState();
        for (const batch of batches) {
          for (const step of batch) apply(world, step, table);
          const change = planNftChange("IPv4", state, table.takeChanges());
          for (const elements of change.remove.values()) kernel.remove(elements);
          for (const elements of change.add.values()) kernel.add(elements);
          recordNftChange(state, change);
          const fresh = new Kernel();
          const replacement = planNftReplacement("IPv4", table.frontends());
          for (const elements of replacement.add.values()) fresh.add(elements);
          expect(new Map([...kernel.elements].toSorted())).toEqual(new Map([...fresh.elements].toSorted()));
          expect(state.hairpins).toEqual(new Map(replacement.hairpins));
          for (const chain of replacement.newChains) expect(state.chains.has(chainName(chain))).toBe(true);
          expectPackets(world, kernel);
        }
      },
    ),
    { numRuns: 300 },
  );
});

function apply(world: World, step: { name: string; service: unknown; endpoints: unknown }, table: RuleTable): void {
  const {
    name,
    service: spec,
    endpoints,
  } = step as {
    name: string;
    service: { nodePort: number } | null;
    endpoints: { address: string; conditions: typeof ready }[];
  };
  if (spec === null) world.services.delete(name);
  else {
    const { nodePort, ...rest } = spec;
    const type = nodePort > 0 ? ("NodePort" as const) : ("ClusterIP" as const);
    world.services.set(name, service(name, vip(name), [nodePort > 0 ? { nodePort } : {}], { type, ...rest }));
  }
  const placed = endpoints.map((each) => ({ ...each, nodeName: nodeOf(each.address) }));
  world.slices.set(name, [slice(name, placed, [{ port: 8080 }])]);
  const present = world.services.get(name);
  table.set(
    `default/${name}`,
    present === undefined ? [] : planService(present, world.slices.get(name) ?? [], options),
  );
}

/** The rule as documentation states it, not as plan.ts computes it. */
function allowed(world: World, name: string, policyName: "Cluster" | "Local"): string[] {
  const all = (world.slices.get(name) ?? []).flatMap((each) => each.endpoints ?? []);
  const here = all.filter((each) => each.nodeName === testNode);
  const pick = (of: typeof all): string[] => {
    const isReady = of.filter((each) => each.conditions?.ready);
    const usable =
      isReady.length > 0 ? isReady : of.filter((each) => each.conditions?.terminating && each.conditions.serving);
    return usable.map((each) => `${each.addresses[0]}:8080`).toSorted();
  };
  if (pick(all).length === 0) return ["reject"];
  if (policyName === "Cluster") return pick(all);
  return pick(here).length === 0 ? ["drop"] : pick(here);
}

function expectPackets(world: World, kernel: Kernel): void {
  const owner = (claims: (spec: NonNullable<Service["spec"]>) => boolean): string | undefined =>
    names.find((name) => {
      const spec = world.services.get(name)?.spec;
      return spec !== undefined && claims(spec);
    });
  for (const name of names) {
    const spec = world.services.get(name)?.spec;
    const expected = spec === undefined ? [] : allowed(world, name, spec.internalTrafficPolicy as "Cluster");
    for (const from of ["inside", "outside"] as const) {
      expect(kernel.destinations(vip(name), 80, from).toSorted()).toEqual(expected);
    }
  }
  const outsideFrontends: [string, number, string | undefined][] = [
    ["192.0.2.50", 80, owner((spec) => spec.externalIPs?.includes("192.0.2.50") === true)],
    ["", 30080, owner((spec) => spec.ports?.[0]?.nodePort === 30080)],
    ["", 30081, owner((spec) => spec.ports?.[0]?.nodePort === 30081)],
  ];
  for (const [address, port, name] of outsideFrontends) {
    const spec = name === undefined ? undefined : world.services.get(name)?.spec;
    const external = name === undefined ? [] : allowed(world, name, spec?.externalTrafficPolicy as "Cluster");
    const internal = name === undefined ? [] : allowed(world, name, "Cluster");
    expect(kernel.destinations(address, port, "outside").toSorted()).toEqual(external);
    expect(kernel.destinations(address, port, "inside").toSorted()).toEqual(internal);
  }
}
