import { badRequest } from "#api/index.ts";
import { fingerprintOf, sha256Hex } from "#lib/pki/index.ts";
import {
  decodeRecord,
  encodeRecord,
  formatToken,
  newToken,
  tokenKey,
  tokenPrefix,
  type TokenRecord,
  tokenRecordSchema,
  type TokenRole,
} from "#store/cluster/index.ts";
import { type ClusterApiRequest, deleteKey, notFound, readJson } from "./cluster-api-request.ts";

export interface TokenInfo {
  readonly id: string;
  readonly role: TokenRecord["role"];
  readonly created: string;
  /** Empty if the token never expires. */
  readonly expires: string;
  readonly expired: boolean;
  readonly description: string;
  /** Number of machines that have joined with the token. A `maxUses` of 0 means unlimited. */
  readonly uses: number;
  readonly maxUses: number;
  /** Time of the last join; `lastUsedBy` is its node. Both are empty for an unused token. */
  readonly lastUsed: string;
  readonly lastUsedBy: string;
}

const ttlMsMax = 10 * 365 * 86_400_000;
const usesLimit = 1_000;
/** How long expired tokens remain listed. */
const expiredMs = 7 * 86_400_000;

export async function listTokens(call: ClusterApiRequest): Promise<Response> {
  const nowMs = call.world.clock.now();
  return Response.json((await readTokens(call)).map((record) => tokenInfo(record, nowMs)));
}

/**
 * With `replaces`, the new token copies that token's settings, and the old token is revoked in the same transaction.
 */
export async function createToken(call: ClusterApiRequest): Promise<Response> {
  const { storage, world, pki } = call;
  const { replaces, ...given } = await readJson(call);
  const all = await readTokens(call);
  const before = replaces === undefined ? undefined : all.find(({ id }) => id === replaces);
  if (replaces !== undefined && before === undefined) throw notFound(`there is no token ${JSON.stringify(replaces)}`);
  const settings = readSettings({ ...(before && settingsOf(before)), ...given });
  const token = newToken(fingerprintOf(pki.ca.published.certificate), world.random);
  const nowMs = world.clock.now();
  const { role, ttlMs, maxUses, description } = settings;
  const record: TokenRecord = {
    id: token.id,
    role,
    secretSha256: sha256Hex(token.secret),
    createdMs: nowMs,
    createdBy: call.request.authenticatedUser.username,
    expiresMs: ttlMs === 0 ? 0 : nowMs + ttlMs,
    ...(maxUses === 0 ? {} : { maxUses }),
    ...(description === "" ? {} : { description }),
  };
  const isOver = ({ id, expiresMs }: TokenRecord): boolean =>
    id === replaces || (expiresMs !== 0 && nowMs - expiresMs > expiredMs);
  const { succeeded } = await storage.txn({
    compare: before ? [{ key: tokenKey(before.id), target: "version", result: ">", value: 0 }] : [],
    success: [
      { type: "put", key: tokenKey(token.id), value: encodeRecord(record) },
      ...all.filter(isOver).map(({ id }) => ({ type: "delete", key: tokenKey(id) }) as const),
    ],
    failure: [],
  });
  if (!succeeded) throw notFound(`the token ${JSON.stringify(replaces)} was deleted in the meantime`);
  if (before) await revokeTokens(call, [before]);
  return Response.json({ token: formatToken(token), ...tokenInfo(record, nowMs) }, { status: 201 });
}

interface TokenSettings {
  readonly role: TokenRole;
  readonly ttlMs: number;
  readonly maxUses: number;
  readonly description: string;
}

function settingsOf({ role, createdMs, expiresMs, maxUses = 0, description = "" }: TokenRecord): TokenSettings {
  return { role, ttlMs: expiresMs === 0 ? 0 : expiresMs - createdMs, maxUses, description };
}

/** A server token grants full control of the cluster, so it defaults to a single use. */
function readSettings(given: Record<string, unknown>): TokenSettings {
  const { role = "server", ttlMs = 86_400_000, description = "" } = given;
  if (role !== "server" && role !== "worker") throw badRequest('role must be "server" or "worker"');
  const { maxUses = role === "server" ? 1 : 0 } = given;
  if (typeof ttlMs !== "number" || !(ttlMs >= 0 && ttlMs <= ttlMsMax)) throw badRequest("ttlMs must be a number of ms");
  if (typeof maxUses !== "number" || !Number.isInteger(maxUses) || maxUses < 0 || maxUses > usesLimit) {
    throw badRequest(`maxUses must be a whole number up to ${usesLimit}; 0 means unlimited`);
  }
  return { role, ttlMs, maxUses, description: typeof description === "string" ? description : "" };
}

/** Omits the deleted tokens that a restore has brought back. */
async function readTokens({ storage, users }: ClusterApiRequest): Promise<readonly TokenRecord[]> {
  const { kvs } = await storage.range({ key: tokenPrefix, rangeEnd: "/kubun/tokens0" });
  return kvs
    .map((kv) => decodeRecord(tokenRecordSchema, kv))
    .filter(({ secretSha256 }) => !users.isRevoked(secretSha256));
}

/** Adds the tokens to the revocation list, which outlives a restore, and deletes their records. */
async function revokeTokens(call: ClusterApiRequest, tokens: readonly TokenRecord[]): Promise<void> {
  await call.users.revoke(
    tokens.map(({ secretSha256, expiresMs }) => ({
      digest: secretSha256,
      notAfterMs: expiresMs || Number.MAX_SAFE_INTEGER,
    })),
  );
  for (const { id } of tokens) await deleteKey(call, tokenKey(id));
}

export async function deleteToken(call: ClusterApiRequest, id: string): Promise<Response> {
  const tokens = (await readTokens(call)).filter((each) => each.id === id);
  if (tokens.length === 0) throw notFound(`there is no token ${JSON.stringify(id)}`);
  await revokeTokens(call, tokens);
  return Response.json({ id });
}

/** Deletes the tokens that a user created, and returns their IDs. */
export async function deleteTokensOf(call: ClusterApiRequest, username: string): Promise<readonly string[]> {
  const tokens = (await readTokens(call)).filter(({ createdBy }) => createdBy === username);
  await revokeTokens(call, tokens);
  return tokens.map(({ id }) => id);
}

function tokenInfo(record: TokenRecord, nowMs: number): TokenInfo {
  const { id, role, createdMs, expiresMs, description = "", uses = 0, maxUses = 0, lastUse } = record;
  const time = (ms: number) => new Date(ms).toISOString();
  return {
    id,
    role,
    created: time(createdMs),
    description,
    uses,
    maxUses,
    expires: expiresMs === 0 ? "" : time(expiresMs),
    expired: expiresMs !== 0 && nowMs >= expiresMs,
    lastUsed: lastUse === undefined ? "" : time(lastUse.atMs),
    lastUsedBy: lastUse?.node ?? "",
  };
}
