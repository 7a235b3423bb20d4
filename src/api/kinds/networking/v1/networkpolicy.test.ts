import { expect, test } from "bun:test";
import { KindTester } from "#test/conformance/kinds/harness.ts";
import { networkPolicies } from "./networkpolicy.ts";

const check = new KindTester(networkPolicies, { metadata: { name: "web", namespace: "default" }, spec: {} });
const listOf = <T>(length: number, make: (index: number) => T): T[] => Array.from({ length }, (_, at) => make(at));
const selectors = listOf(100, (index) => ({ podSelector: { matchLabels: { app: `a${index}` } } }));
const namedPorts = (count: number) => listOf(count, (index) => ({ port: `p${index}` }));
const errorsOf = (spec: object) =>
  check.create((policy) => {
    policy.spec = spec;
  });

test("validation limits peers times named ports, to bound the rule count", () => {
  const ingress = [{ from: selectors, ports: namedPorts(20) }];
  expect(errorsOf({ ingress })).toEqual([]);
  expect(errorsOf({ ingress: [{ from: selectors, ports: namedPorts(21) }] })).toHaveLength(1);
  expect(errorsOf({ ingress, egress: [{ to: selectors }] })).toHaveLength(1);
});

test("long lists of IP blocks and port numbers stay valid", () => {
  const from = listOf(2_500, (index) => ({ ipBlock: { cidr: `10.${index >> 8}.${index & 255}.0/24` } }));
  expect(errorsOf({ ingress: [{ from, ports: listOf(2_500, (index) => ({ port: index + 1 })) }] })).toEqual([]);
});
