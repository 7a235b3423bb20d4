/** A server's view of the issued and the revoked user credentials. */
import { badRequest, forbidden, unauthorized } from "#api/index.ts";
import { revokedReason } from "#api/kubun/index.ts";
import { type Cancel, errorMessage, KeyedLock, type World } from "#lib/base/index.ts";
import { Cache } from "#lib/cache/index.ts";
import {
  type ClusterPki,
  describeCertificate,
  fingerprintOf,
  identifyCertificate,
  latestIssueTimeMs,
  type Revocation,
  revocationSchema,
  splitPem,
  certificateSubjectOf,
} from "#lib/pki/index.ts";
import type { RevocationList } from "#lib/pki/io.ts";
import { decodeRecord, encodeRecord } from "#store/cluster/index.ts";
import type { Compare, KeyValue, Op, Storage, StorageEvent } from "#store/mvcc/index.ts";
import { listAndWatchPrefix, prefixRangeOf } from "./follow-prefix.ts";
import {
  type CredentialOrigin,
  credentialPrefix,
  type CredentialRecord,
  credentialRecordSchema,
  obsoleteCredentials,
  credentialRecordOf,
  credentialRecordsMax,
  revocationPrefix,
  type CredentialValidity,
} from "./records.ts";

export interface CredentialRegistryOptions {
  readonly world: Pick<World, "clock" | "log">;
  readonly storage: Storage;
  /** `ca` changes during a rotation. */
  readonly pki: Pick<ClusterPki, "ca">;
  readonly revocations: RevocationList;
}

interface Certificate {
  readonly digest: string;
  readonly pem: string;
}

/** A credential's last use is written at most this often. */
const usePeriodMs = 3_600_000;
export const credentialRetryMs = 10_000;
/** etcd accepts 128 operations per transaction by default. */
const opsMax = 100;

export class CredentialRegistry {
  readonly revocations: RevocationList;
  /** Why revoked grants could not be removed, by UID. */
  readonly grantFailures = new Map<string, string>();
  readonly #options: CredentialRegistryOptions;
  readonly #records = new Map<string, CredentialRecord>();
  /** When this server last tried to record a use, by digest. */
  readonly #attempts = new Cache<string, number>({
    name: "credential-uses",
    bytesMax: 1024 * 1024,
    ageMs: usePeriodMs,
    bytesOf: () => 8,
  });
  readonly #unrecorded = new WeakMap<Certificate, { readonly name: string; readonly issuedMs: number }>();
  readonly #reconcilers = new Set<() => Promise<void> | void>();
  readonly #lock = new KeyedLock();
  readonly #stack = new DisposableStack();
  #cancelRetry: Cancel | undefined;
  #reconcileFailure: string | undefined;
  #isRepublished = false;

  constructor(options: CredentialRegistryOptions) {
    this.#options = options;
    this.revocations = options.revocations;
  }

  /** Needs no quorum. */
  async start(): Promise<void> {
    const onRevocations = (events: readonly StorageEvent[]): void => {
      this.#learn(events.filter(({ type }) => type === "put").map(({ kv }) => kv));
    };
    const onRecords = (events: readonly StorageEvent[], isList: boolean): void => {
      if (isList) this.#records.clear();
      for (const { type, kv } of events) {
        const digest = kv.key.slice(credentialPrefix.length);
        if (type === "put") this.#records.set(digest, decodeRecord(credentialRecordSchema, kv));
        else this.#records.delete(digest);
      }
    };
    this.#stack.defer(await listAndWatchPrefix(this.#options, revocationPrefix, onRevocations));
    this.#stack.defer(await listAndWatchPrefix(this.#options, credentialPrefix, onRecords));
  }

  stop(): void {
    this.#cancelRetry?.();
    this.#stack.dispose();
  }

  /** Why some work is unfinished. It is retried until it succeeds. */
  get failure(): string | undefined {
    return this.#reconcileFailure ?? this.grantFailures.values().next().value;
  }

  /** The records in the local replica, which may be stale. */
  get records(): readonly CredentialRecord[] {
    return [...this.#records.values()];
  }

  validity(): CredentialValidity {
    const { world, pki, revocations } = this.#options;
    return { nowMs: world.clock.now(), issuers: new Set(splitPem(pki.ca.trusted).map(fingerprintOf)), revocations };
  }

  isRevoked(digest: string): boolean {
    return this.revocations.has(digest);
  }

  /**
   * Called for every request. Besides the revoked certificates, it rejects those that have no record, for example after a
   * restore, and that this cluster issued before their user was revoked.
   */
  rejects(certificate: Certificate): boolean {
    const { digest, pem } = certificate;
    const { revokedUsers } = this.revocations;
    if (this.isRevoked(digest)) return true;
    if (revokedUsers.size === 0 || this.#records.has(digest)) return false;
    const { name, issuedMs } = this.#unrecorded.getOrInsertComputed(certificate, () => ({
      name: certificateSubjectOf(pem).name,
      // Workers share names such as system:kube-proxy, and are revoked through their node records.
      issuedMs:
        this.#hasIssued(pem) && !certificateSubjectOf(pem).name.startsWith("system:")
          ? latestIssueTimeMs(pem)
          : Infinity,
    }));
    return issuedMs <= (revokedUsers.get(name) ?? -Infinity);
  }

  /** Checks a certificate that a kubelet has seen, and notes its use. Throws BadRequest unless it is PEM. */
  reviewUse(pem: string): "valid" | "revoked" {
    const certificate = parseCertificate(pem);
    if (this.rejects(certificate)) return "revoked";
    this.noteUse(certificate, this.#options.world.clock.now());
    return "valid";
  }

  /** The CA bundle may also hold other CAs, whose users are not kubun's. */
  #hasIssued(pem: string): boolean {
    const { ca } = this.#options.pki;
    return describeCertificate(pem, `${ca.certificate}\n${ca.published.certificate}`).issuer !== "";
  }

  /** Called for every request. Costs one lookup unless a write is due, which then runs in the background. */
  noteUse(certificate: Certificate, nowMs: number): void {
    const { digest } = certificate;
    if (Math.abs(nowMs - (this.#records.get(digest)?.lastUsedMs ?? 0)) < usePeriodMs) return;
    if (Math.abs(nowMs - (this.#attempts.get(digest) ?? 0)) < credentialRetryMs) return;
    this.#attempts.set(digest, nowMs);
    void this.#recordUse(certificate, nowMs);
  }

  async #recordUse({ digest, pem }: Certificate, nowMs: number): Promise<void> {
    const { world, storage, pki } = this.#options;
    const key = credentialPrefix + digest;
    try {
      const discovered = credentialRecordOf(pem, pki.ca.trusted, {
        source: "discovered",
        issuedBy: "",
        createdMs: nowMs,
      });
      if (!this.#hasIssued(pem)) return;
      const [kv] = (await storage.range({ key })).kvs;
      if (kv === undefined && this.#records.size >= credentialRecordsMax.total) return;
      const record = { ...(kv ? decodeRecord(credentialRecordSchema, kv) : discovered), lastUsedMs: nowMs };
      const isUnchanged: Compare = { key, target: "modRevision", result: "=", value: kv?.modRevision ?? 0 };
      await storage.txn({ compare: [isUnchanged], success: [put(key, record)], failure: [] });
    } catch (error) {
      world.log.debug("failed to record the use of a credential", { error });
    }
  }

  /** Reads the records and the revocations from a quorum. Returns the records sorted by name and age. */
  async list(): Promise<readonly CredentialRecord[]> {
    const [records] = await Promise.all([this.#read(credentialPrefix), this.readRevocations()]);
    return records
      .map((kv) => decodeRecord(credentialRecordSchema, kv))
      .sort((a, b) => a.name.localeCompare(b.name) || a.createdMs - b.createdMs);
  }

  /**
   * Records a certificate (PEM). Call it before you hand the certificate out.
   *
   * @param requester digest of the certificate that requested this one
   * @throws Unauthorized if the requester has been revoked meanwhile, and Forbidden if there are too many records
   */
  async record(certificate: string, origin: CredentialOrigin, requester?: string): Promise<CredentialRecord> {
    const { storage, pki } = this.#options;
    const described = credentialRecordOf(certificate, pki.ca.trusted, origin);
    const known = this.#records.get(described.digest);
    if (known !== undefined && known.source !== "discovered") return known;
    const obsolete = new Set(obsoleteCredentials(this.records, this.validity()));
    await this.#write([...obsolete].map(({ digest }) => ({ type: "delete", key: credentialPrefix + digest })));
    checkLimits(
      origin,
      this.records.filter((each) => !obsolete.has(each)),
    );
    const record = { ...known, ...described };
    const { succeeded } = await storage.txn({
      compare: requester ? [{ key: revocationPrefix + requester, target: "version", result: "=", value: 0 }] : [],
      success: [put(credentialPrefix + record.digest, record)],
      failure: [],
    });
    if (!succeeded) throw unauthorized(revokedReason);
    return record;
  }

  /** Resolves when the revocations are in the store, and this server rejects the certificates. */
  async revoke(revocations: readonly Revocation[]): Promise<void> {
    await this.#publish(revocations);
    const stored = await this.readRevocations();
    const dropped = stored.filter(({ key }) => !this.isRevoked(key.slice(revocationPrefix.length)));
    await this.#write(dropped.map(({ key }) => ({ type: "delete", key })));
  }

  /** Resolves when this server knows every revocation that was committed before the call. */
  async readRevocations(): Promise<readonly KeyValue[]> {
    const stored = await this.#read(revocationPrefix);
    this.#learn(stored);
    return stored;
  }

  /** Adds idempotent work to `reconcile`, which runs after each revocation. */
  onReconcile(reconciler: () => Promise<void> | void): Cancel {
    this.#reconcilers.add(reconciler);
    return () => void this.#reconcilers.delete(reconciler);
  }

  /** Saves the revocation list, and runs the reconcilers. If one step fails, the others still run. */
  reconcile(): Promise<void> {
    return this.#lock.run("", async () => {
      if (this.#stack.disposed) return;
      this.#cancelRetry?.();
      const steps = [...this.#reconcilers, () => this.revocations.save(), () => this.#republish()];
      const results = await Promise.allSettled(steps.map(async (step) => step()));
      const failed = results.find((each) => each.status === "rejected");
      this.#reconcileFailure = failed && errorMessage(failed.reason);
      if (failed === undefined) return;
      if (!this.#stack.disposed)
        this.#cancelRetry = this.#options.world.clock.after(credentialRetryMs, () => this.reconcileSoon());
      throw failed.reason;
    });
  }

  reconcileSoon(): void {
    this.reconcile().catch((error: unknown) =>
      this.#options.world.log.warn("failed to update user credentials", { error }),
    );
  }

  /** Gives a store that was restored from an older snapshot the revocations that only this server's file has. */
  async #republish(): Promise<void> {
    const { entries } = this.revocations;
    const count = this.#isRepublished || entries.length === 0 ? 0 : await this.#publish(entries);
    if (count > 0) this.#options.world.log.warn("restored revocations that the store had lost", { count });
    this.#isRepublished = true;
  }

  /** Returns how many of the revocations were new to the store. */
  async #publish(revocations: readonly Revocation[]): Promise<number> {
    const missing = new Map(
      revocations.map(({ digest, notAfterMs, user }) => [revocationPrefix + digest, { digest, notAfterMs, user }]),
    );
    for (const { key } of await this.#read(revocationPrefix)) missing.delete(key);
    await this.#write(Array.from(missing, ([key, revocation]) => put(key, revocation)));
    return missing.size;
  }

  #learn(kvs: readonly KeyValue[]): void {
    const revocations = kvs.map((kv) => decodeRecord(revocationSchema, kv));
    if (this.revocations.add(revocations, this.#options.world.clock.now())) this.reconcileSoon();
  }

  async #read(prefix: string): Promise<readonly KeyValue[]> {
    return (await this.#options.storage.range(prefixRangeOf(prefix))).kvs;
  }

  async #write(ops: readonly Op[]): Promise<void> {
    for (let at = 0; at < ops.length; at += opsMax) {
      await this.#options.storage.txn({ compare: [], success: ops.slice(at, at + opsMax), failure: [] });
    }
  }
}

function parseCertificate(pem: string): Certificate {
  try {
    return { ...identifyCertificate(pem), pem };
  } catch {
    throw badRequest("the client certificate is not valid PEM");
  }
}

const put = (key: string, record: object): Op => ({ type: "put", key, value: encodeRecord(record) });

/** Root on a server is exempt, so that a full list cannot lock out the administrator. */
function checkLimits({ source, issuedBy }: CredentialOrigin, records: readonly CredentialRecord[]): void {
  if (source === "server" || source === "kubeconfig") return;
  const { total, perRequester } = credentialRecordsMax;
  if (records.length < total && records.filter((each) => each.issuedBy === issuedBy).length < perRequester) return;
  throw forbidden(
    { group: "", resource: "users" },
    "",
    `a cluster has at most ${total} unexpired credentials, and ${perRequester} per requester; ` +
      'use shorter lifetimes, or invalidate all of them with "agent certs rotate --ca ca"',
  );
}
