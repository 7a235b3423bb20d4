/**
 * Join tokens: `kubun1.<SHA-256 of the cluster's CA>.<id>.<secret>`, all base64url. The joining node uses the CA hash
 * to verify the cluster before it sends the secret. Only a hash of the secret is stored, so read access to the store is
 * not enough to join.
 */
import * as v from "valibot";
import { isFutureTimestamp, type Random } from "#lib/base/index.ts";
import { type Infer } from "#lib/base/schema/index.ts";

/** A server receives a store replica and the CA keys, so a server token is equivalent to administrator access. */
export const tokenRoleSchema = v.picklist(["server", "worker"]);
export type TokenRole = Infer<typeof tokenRoleSchema>;

export interface JoinToken {
  readonly caHash: string;
  readonly id: string;
  readonly secret: string;
}

const tokenUserSchema = v.object({
  node: v.string(),
  /** The node's public key, SPKI PEM. */
  key: v.string(),
});
export type TokenUser = Infer<typeof tokenUserSchema>;

/** A token as stored under `tokenKey(id)`, in JSON. */
export const tokenRecordSchema = v.object({
  id: v.string(),
  role: tokenRoleSchema,
  /** Hex-encoded. The secret has 128 random bits, so a fast hash is safe. */
  secretSha256: v.string(),
  createdMs: v.number(),
  /** Revoking this user deletes the token. */
  createdBy: v.optional(v.string()),
  /** 0 means that the token never expires. */
  expiresMs: v.number(),
  description: v.optional(v.string()),
  /** Maximum number of machines that may join with this token. Unlimited by default. */
  maxUses: v.optional(v.number()),
  /** Number of machines that have joined. */
  uses: v.optional(v.number()),
  lastUse: v.optional(v.object({ node: v.string(), atMs: v.number() })),
  /** The machines that have joined, recorded only if `maxUses` is set. Each may retry its request. */
  usedBy: v.optional(v.array(tokenUserSchema)),
});
export type TokenRecord = Infer<typeof tokenRecordSchema>;

const scheme = "kubun1";
const idBytes = 6;
const secretBytes = 16;

export const tokenPrefix = "/kubun/tokens/";
export const tokenKey = (id: string): string => tokenPrefix + id;

export function newToken(caHash: string, random: Random): JoinToken {
  // A command would take an ID with a leading dash for a flag.
  const id = base64url(random.bytes(idBytes)).replace(/^-/, "_");
  return { caHash, id, secret: base64url(random.bytes(secretBytes)) };
}

export function formatToken({ caHash, id, secret }: JoinToken): string {
  return [scheme, caHash, id, secret].join(".");
}

/** Returns undefined if `text` is not a token. */
export function parseToken(text: string): JoinToken | undefined {
  const [prefix, caHash = "", id = "", secret = "", ...more] = text.trim().split(".");
  const isWhole = /^[\w-]{43}$/.test(caHash) && /^[\w-]{8}$/.test(id) && /^[\w-]{22}$/.test(secret);
  return prefix === scheme && isWhole && more.length === 0 ? { caHash, id, secret } : undefined;
}

/**
 * Returns why a token is rejected, or undefined if it is valid. An unknown ID and a wrong secret produce the same
 * message.
 */
export function tokenRejectionReason(
  record: TokenRecord | undefined,
  presented: { readonly secretSha256: string; readonly nowMs: number; readonly user: TokenUser },
): string | undefined {
  if (record === undefined || !isEqual(record.secretSha256, presented.secretSha256)) {
    return 'the token is not known here: it was deleted, or belongs to another cluster; create one with "agent token create"';
  }
  if (record.expiresMs !== 0 && presented.nowMs >= record.expiresMs) {
    return 'the token has expired; create another with "agent token create"';
  }
  // Otherwise the token would be valid for longer than requested.
  if (isFutureTimestamp(record.createdMs, presented.nowMs)) {
    return 'the token was created before the clock was set back; create another with "agent token create"';
  }
  return hasUsed(record, presented.user) ? undefined : tokenExhaustedReason(record);
}

/** Returns the rejection message for an additional machine, or undefined if the token has uses left. */
export function tokenExhaustedReason(record: TokenRecord): string | undefined {
  const { maxUses = Number.POSITIVE_INFINITY, uses = 0 } = record;
  if (uses < maxUses) return undefined;
  const by = (record.usedBy ?? []).map(({ node }) => node).join(", ");
  return `the token was used by ${by}; create another with "agent token create" (--uses allows several machines)`;
}

/** Returns the token after `user` has joined. A machine that repeats its request counts once. */
export function withTokenUse(record: TokenRecord, user: TokenUser, nowMs: number): TokenRecord {
  const lastUse = { node: user.node, atMs: nowMs };
  if (hasUsed(record, user)) return { ...record, lastUse };
  const usedBy = record.maxUses === undefined ? {} : { usedBy: [...(record.usedBy ?? []), user] };
  return { ...record, uses: (record.uses ?? 0) + 1, lastUse, ...usedBy };
}

const hasUsed = ({ usedBy = [] }: TokenRecord, { node, key }: TokenUser): boolean =>
  usedBy.some((each) => each.node === node && each.key === key);

/** Compares in constant time. */
function isEqual(left: string, right: string): boolean {
  let difference = left.length ^ right.length;
  for (let at = 0; at < left.length; at++) difference |= left.charCodeAt(at) ^ (right.charCodeAt(at) || 0);
  return difference === 0;
}

const base64url = (bytes: Uint8Array): string => bytes.toBase64({ alphabet: "base64url", omitPadding: true });
