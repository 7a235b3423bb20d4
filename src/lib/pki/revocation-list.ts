/**
 * The revocations that a node has learned of, kept in a file. Nothing that the node learns later removes an entry, so
 * neither a stale replica nor a store that was restored from an older snapshot can undo a revocation.
 */
import * as v from "valibot";
import { formatVersions } from "#lib/base/index.ts";
import { readMirroredFile, replaceFileSync } from "#lib/base/io.ts";
import { decodeVersionedJson } from "#lib/base/schema/index.ts";
import { type Revocation, revocationSchema } from "./revocation.ts";

const revocationListSchema = v.object({ revocations: v.array(revocationSchema) });

/** Expired entries are dropped only beyond this number, so that a wrong clock revives no certificate. */
const keptMax = 10_000;

export class RevocationList {
  readonly #path: string;
  readonly #entries = new Map<string, Revocation>();
  readonly #revokedUsers = new Map<string, number>();
  #isSaved = true;

  /** Throws if the file exists but is invalid. The first revocation creates the file. */
  constructor(path: string) {
    this.#path = path;
    const text = readMirroredFile(path);
    if (text === undefined) return;
    for (const each of decode(text, path)) this.#insert(each);
  }

  get entries(): readonly Revocation[] {
    return [...this.#entries.values()];
  }

  has(digest: string): boolean {
    return this.#entries.has(digest);
  }

  /** When each user was last revoked, by name. */
  get revokedUsers(): ReadonlyMap<string, number> {
    return this.#revokedUsers;
  }

  #insert(revocation: Revocation): void {
    const { digest, user } = revocation;
    this.#entries.set(digest, revocation);
    if (user) this.#revokedUsers.set(user.name, Math.max(user.revokedMs, this.#revokedUsers.get(user.name) ?? 0));
  }

  /** Takes effect immediately, but is durable only after `save`. Returns whether any entry was new. */
  add(revocations: readonly Revocation[], nowMs: number): boolean {
    const added = revocations.filter(({ digest }) => !this.has(digest));
    if (added.length === 0) return false;
    for (const each of added) this.#insert(each);
    const surplus = this.entries.toSorted((a, b) => b.notAfterMs - a.notAfterMs).slice(keptMax);
    for (const { digest, notAfterMs } of surplus) if (notAfterMs < nowMs) this.#entries.delete(digest);
    this.#isSaved = false;
    return true;
  }

  /** Adds the entries in the result of another list's `encode`. Throws if the text is invalid. */
  merge(encoded: string, nowMs: number): void {
    this.add(decode(encoded, "the revocation list"), nowMs);
  }

  encode(): string {
    return JSON.stringify({ format: formatVersions.revocationList.writes, revocations: this.entries });
  }

  /** Writes the file if the list has changed. */
  save(): void {
    if (!this.#isSaved) replaceFileSync(this.#path, this.encode());
    this.#isSaved = true;
  }
}

const decode = (text: string, what: string) =>
  decodeVersionedJson("revocationList", revocationListSchema, text, what).revocations;
