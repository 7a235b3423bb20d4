import { expect, test } from "bun:test";
import type { TokenInfo } from "#cluster/api/index.ts";
import { fingerprintOf, sha256Hex } from "#lib/pki/index.ts";
import { parseToken, tokenKey } from "#store/cluster/index.ts";
import { readRecord } from "../../support/node-records.ts";
import { formatErrorResponse, pki, useClusters } from "./harness.ts";

const newCluster = useClusters();
const dayMs = 86_400_000;
const defaults = {
  id: expect.any(String),
  role: "server",
  created: "2026-01-01T00:00:00.000Z",
  expires: "2026-01-02T00:00:00.000Z",
  expired: false,
  description: "",
  uses: 0,
  maxUses: 1,
  lastUsed: "",
  lastUsedBy: "",
} as const;

async function setUp() {
  const cluster = await newCluster();
  const create = async (settings: object = {}): Promise<TokenInfo> =>
    (await cluster.call("POST", "tokens", settings)).body;
  const list = async (): Promise<TokenInfo[]> => (await cluster.call("GET", "tokens")).body;
  return { ...cluster, create, list, ids: async () => new Set((await list()).map(({ id }) => id)) };
}

test.each<[object, Partial<TokenInfo>]>([
  [{}, {}],
  [
    { role: "worker", description: "pool" },
    { role: "worker", maxUses: 0, description: "pool" },
  ],
  [
    { ttlMs: 0, maxUses: 0, description: 7 },
    { expires: "", maxUses: 0 },
  ],
  [
    { ttlMs: 3650 * dayMs, maxUses: 1_000 },
    { expires: "2035-12-30T00:00:00.000Z", maxUses: 1_000 },
  ],
])(
  "a token with %j is listed without its secret, and its replacement has the same settings",
  async (settings, expected) => {
    const { create, list } = await setUp();
    const first = await create(settings);
    expect(await list()).toEqual([{ ...defaults, ...expected }]);
    const { id } = await create({ replaces: first.id });
    expect(await list()).toEqual([{ ...defaults, ...expected, id }]);
  },
);

test("a token identifies the CA, and only the hash of its secret is stored", async () => {
  const { call, storage, world } = await setUp();
  const { code, body } = await call("POST", "tokens", { role: "worker", ttlMs: 0 });
  const { id, secret, caHash } = parseToken(body.token)!;
  expect([code, caHash]).toEqual([201, fingerprintOf(pki.ca.certificate)]);
  expect(await readRecord(storage, tokenKey(id))).toEqual({
    id,
    role: "worker",
    secretSha256: sha256Hex(secret),
    createdBy: "kubernetes-admin",
    createdMs: world.clock.now(),
    expiresMs: 0,
  });
});

test.each<[string, unknown[], string]>([
  ["role", ["admin", ""], '400 role must be "server" or "worker"'],
  ["ttlMs", [-1, "1", 3650 * dayMs + 1], "400 ttlMs must be a number of ms"],
  ["maxUses", [-1, "1", 1.5, 1_001], "400 maxUses must be a whole number up to 1000; 0 means unlimited"],
  ["replaces", ["unknown"], '404 there is no token "unknown"'],
])("%s cannot be any of %j", async (field, values, failure) => {
  const { call, create, list } = await setUp();
  await create();
  for (const value of values)
    expect(formatErrorResponse(await call("POST", "tokens", { [field]: value }))).toBe(failure);
  expect(await list()).toEqual([defaults]);
});

test("an expired token stays listed for a week", async () => {
  const { create, list, ids, world } = await setUp();
  const { id } = await create();
  await world.advance(dayMs);
  expect(await list()).toEqual([{ ...defaults, expired: true }]);
  await world.advance(7 * dayMs);
  const permanent = await create({ ttlMs: 0 });
  expect(await ids()).toEqual(new Set([id, permanent.id]));
  await world.advance(1);
  const latest = await create();
  expect(await ids()).toEqual(new Set([permanent.id, latest.id]));
});

test("replacing or deleting a token does not affect other tokens", async () => {
  const { call, create, ids } = await setUp();
  const other = await create();
  const { id, maxUses } = await create({ replaces: (await create()).id, maxUses: 3 });
  expect(maxUses).toBe(3);
  expect((await call("DELETE", `tokens/${id}`)).body).toEqual({ id });
  expect(formatErrorResponse(await call("DELETE", `tokens/${id}`))).toBe(`404 there is no token "${id}"`);
  expect(await ids()).toEqual(new Set([other.id]));
});

test("a token that is deleted concurrently gets no replacement", async () => {
  const { call, create, list, beforeNextWrite } = await setUp();
  const { id } = await create();
  beforeNextWrite(() => call("DELETE", `tokens/${id}`));
  expect(formatErrorResponse(await call("POST", "tokens", { replaces: id }))).toBe(
    `404 the token "${id}" was deleted in the meantime`,
  );
  expect(await list()).toEqual([]);
});
