import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { formatTime } from "#api/index.ts";
import { liveMeta } from "#test/support/live-objects.ts";
import type { HostClaim } from "../../api/kinds/host-claim.ts";
import { HostOwners, type HostnameUsage } from "../../api/routing/index.ts";
import { planHostClaims, hostClaimUnusedMsMax } from "./plan.ts";

const use = (host: string, namespace: string, sinceMs = 0): HostnameUsage => ({
  host,
  namespace,
  since: formatTime(sinceMs),
});

/** Returns the claims after the controller has applied its plan. */
function reconcile(claims: readonly HostClaim[], uses: readonly HostnameUsage[], nowMs = 0): readonly HostClaim[] {
  const namespaceOf = (name: string) => (name === "gone" ? undefined : { metadata: { name, uid: name } });
  const owners = new HostOwners(claims, uses);
  const { create, update, remove } = planHostClaims({ owners, uses, claims, namespaceOf, nowMs });
  const kept = claims.filter((claim) => !remove.includes(claim));
  return [
    ...kept.map((claim) => update.find(({ metadata }) => metadata === claim.metadata) ?? claim),
    ...create.map((claim) => ({ ...claim, metadata: liveMeta(claim.metadata) })),
  ];
}

const ownersIn = (claims: readonly HostClaim[]) => claims.map(({ spec }) => `${spec.host} ${spec.namespace}`);

test("a host is assigned to the namespace of its oldest object, if the namespace exists", () => {
  const claims = reconcile([], [use("a.test", "late", 2_000), use("a.test", "early", 1_000), use("b.test", "gone")]);
  expect(ownersIn(claims)).toEqual(["a.test early"]);
  expect(claims[0]!.metadata.ownerReferences).toMatchObject([{ kind: "Namespace", name: "early" }]);
});

test("another namespace cannot take over a host in use, in any order of changes", async () => {
  const victim = use("shop.example.com", "shop", 5_000);
  const hosts = fc.constantFrom("shop.example.com", "*.example.com", "*.com", "*.shop.example.com", "");
  const rivals = fc.array(fc.tuple(hosts, fc.nat(9)).map(([host, second]) => use(host, "evil", second * 1_000)));
  const property = fc.property(fc.array(fc.tuple(rivals, fc.nat(3 * hostClaimUnusedMsMax))), (rounds) => {
    let claims = reconcile([], [victim]);
    let nowMs = 0;
    for (const [others, passedMs] of rounds) {
      const owners = new HostOwners(claims, [...others, victim]);
      expect(["shop", "evil"].map((each) => owners.mayServe(victim.host, each))).toEqual([true, false]);
      claims = reconcile(claims, [...others, victim], (nowMs += passedMs));
    }
  });
  await fc.assert(property);
});

test("a HostClaim outlives its Ingress for a day, while another namespace waits for the host", () => {
  const rival = [use("a.test", "other")];
  const unused = reconcile(reconcile([], [use("a.test", "shop")]), rival, 1_000);
  expect(ownersIn(reconcile(unused, rival, hostClaimUnusedMsMax))).toEqual(["a.test shop"]);
  expect(reconcile(unused, [use("a.test", "shop")], 2_000)[0]!.status).toEqual({});
  expect(ownersIn(reconcile(reconcile(unused, rival, hostClaimUnusedMsMax + 1_000), rival))).toEqual(["a.test other"]);
});

test("an administrator's HostClaim replaces an automatic one, never expires, and reserves a wildcard's subdomains", () => {
  const reserve = (host: string): HostClaim => ({
    metadata: liveMeta({ name: "admin" }),
    spec: { host, namespace: "admin" },
  });
  const uses = [use("a.test", "shop")];
  expect(ownersIn(reconcile([...reconcile([], uses), reserve("a.test")], uses))).toEqual(["a.test admin"]);
  expect(ownersIn(reconcile([reserve("*.test")], uses, 9 * hostClaimUnusedMsMax))).toEqual(["*.test admin"]);
});

test("a namespace keeps at most 100 unused HostClaims, and all names are valid and distinct", () => {
  const hosts = [
    "*.a",
    "wildcard.a",
    `*.${"a".repeat(251)}`,
    ...Array.from({ length: 200 }, (_, index) => `h${index}`),
  ];
  const claims = reconcile(
    [],
    hosts.map((host) => use(host, "shop")),
  );
  const names = new Set(claims.map(({ metadata }) => metadata.name).filter((name) => /^[a-z0-9.]{1,253}$/.test(name)));
  expect([names.size, reconcile(claims, []).length]).toEqual([hosts.length, 100]);
});

test("a wildcard keeps the hosts that it serves, even against an older object", () => {
  const isGranted = (wildcard: HostnameUsage, later: HostnameUsage) =>
    reconcile(reconcile([], [wildcard]), [wildcard, later]).length === 2;
  const wildcard = use("*.a.test", "shop", 5_000);
  const ofGateway = { ...wildcard, gatewayNamespace: "shop" };
  expect(isGranted(wildcard, use("x.a.test", "other"))).toBe(false);
  expect(isGranted(ofGateway, use("y.x.a.test", "other"))).toBe(false);
  expect(isGranted(wildcard, use("y.x.a.test", "other"))).toBe(true);
  expect(isGranted(wildcard, use("x.a.test", "shop"))).toBe(true);
  expect(isGranted(ofGateway, { ...use("x.a.test", "other"), gatewayNamespace: "shop" })).toBe(true);
  expect(isGranted(use("*.test", "shop"), use("a.test", "other"))).toBe(true);
});

test("a namespace's claims are bounded, because they do not count toward its share of the store", () => {
  const uses = [...Array.from({ length: 1200 }, (_, index) => use(`${index}.test`, "evil")), use("shop.test", "shop")];
  const claims = reconcile(reconcile([], uses), uses);
  expect(claims).toHaveLength(1001);
  expect(ownersIn(claims)).toContain("shop.test shop");
});
