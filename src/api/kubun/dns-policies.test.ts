import { expect, test } from "bun:test";
import { type AnyNetworkPolicy, policiesThatBlockDns } from "./dns-policies.ts";

const policy = (namespace: string | undefined, ...egress: object[]): AnyNetworkPolicy => ({
  metadata: { name: "policy", ...(namespace && { namespace }) },
  spec: { egress },
});
const labels = { matchLabels: { "k8s-app": "kube-dns" } };
const standard = policy("shop", { to: [{ podSelector: labels }], ports: [{ port: 53 }] });
const ciliumPorts = (port: string) => [{ ports: [{ port }] }];

test("an egress rule for CoreDNS blocks DNS, in each kind of policy", () => {
  const rule = { toEndpoints: [labels], toPorts: ciliumPorts("53") };
  const listed = { metadata: { name: "listed", namespace: "shop" }, specs: [{ egress: [rule] }] };
  const blocking = [standard, policy("shop", rule), policy(undefined, rule), listed];
  expect(policiesThatBlockDns([...blocking, policy("shop")])).toEqual(blocking);
});

test.each([
  ["the guide's policy", policy(undefined, { toEntities: ["host"], toPorts: ciliumPorts("53") })],
  ["all ports of the cluster", policy("shop", { toEntities: ["cluster"] })],
  ["port 53 of any peer", policy("shop", { ports: [{ port: 53 }] })],
  ["a range of ports", policy("shop", { ports: [{ port: 1, endPort: 1024 }] })],
])("%s allows DNS", (_, allowing) => {
  expect(policiesThatBlockDns([standard, allowing])).toEqual([]);
});

test.each([
  ["a rule in another namespace", policy("other", { ports: [{ port: 53 }] })],
  ["another port of the node", policy(undefined, { toEntities: ["host"], toPorts: ciliumPorts("443") })],
  ["the entity world", policy("shop", { toEntities: ["world"] })],
  ["an address range, which never matches a node", policy("shop", { to: [{ ipBlock: { cidr: "0.0.0.0/0" } }] })],
])("%s does not allow DNS", (_, other) => {
  expect(policiesThatBlockDns([standard, other])).toEqual([standard]);
});
