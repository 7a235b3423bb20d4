/**
 * Lets one deployment of an application run at a time. As in client-go's leader election, a waiting client times the
 * Lease with its own clock, so the clocks of two users need not agree.
 */
import { type Client, undefinedIfNotFound, resourceReferences } from "#api/client/index.ts";
import { formatMicroTime, isReason, parseTime } from "#api/index.ts";
import type { Lease } from "#api/types/coordination.v1.ts";
import { raceTimeout, repeat, shortLine, sleep, untilAborted } from "#lib/base/index.ts";
import { readUserName, type ReleaseContext, ReleaseError } from "./context.ts";

export interface DeploymentLock {
  /** Renews the lock before each write. Once the lock is lost, it rejects every request with a ReleaseError. */
  readonly client: Client;
  /** Never rejects, because a lock that is left behind expires. Pass another client if the first was aborted. */
  release(client?: Client): Promise<void>;
}

const { leases } = resourceReferences;
const lockSuffix = ".lock";
const leaseDurationMs = 20_000;
const renewIntervalMs = 4_000;
const retryIntervalMs = 500;
const waitMsMax = 15 * 60_000;
/** A renewal further in the future is forged, and would otherwise never expire. */
const clockSkewMsMax = 15 * 60_000;

const lockNameOf = ({ application, namespace }: Pick<ReleaseContext, "application" | "namespace">) => ({
  namespace,
  name: application + lockSuffix,
});

/**
 * Waits for the lock, and warns whom it is waiting for.
 *
 * @param machine where the client runs, for other users to read
 * @throws ReleaseError if the lock is still held after 15 minutes
 */
export async function acquireDeploymentLock(context: ReleaseContext, machine: string): Promise<DeploymentLock> {
  const { client, clock, signal, warn } = context;
  const name = lockNameOf(context);
  const holderIdentity = `${await readUserName(client)} on ${machine}`;
  const startMs = clock.now();
  let seen: { readonly lease: Lease; readonly atMs: number } | undefined;
  for (;;) {
    const acquireTime = formatMicroTime(clock.now());
    const spec = { holderIdentity, acquireTime, renewTime: acquireTime, leaseDurationSeconds: leaseDurationMs / 1000 };
    const lease = await undefinedIfNotFound(client.get(leases, name));
    try {
      if (lease === undefined) return hold(context, await client.create(leases, { metadata: name, spec }));
      const { uid, resourceVersion } = lease.metadata;
      const holder = `the deployment that ${shortLine(String(lease.spec?.holderIdentity), 150)} started at ${lease.spec?.acquireTime?.replace(/\.\d+/, "")}`;
      if (uid !== seen?.lease.metadata.uid) warn(`waiting for ${holder}`);
      if (!seen || resourceVersion !== seen.lease.metadata.resourceVersion) seen = { lease, atMs: clock.now() };
      if (clock.now() - seen.atMs >= leaseDurationMs) {
        await undefinedIfNotFound(client.delete(leases, name, { preconditions: { uid, resourceVersion } }));
        warn(`${holder} has stopped responding, so this one takes over`);
        seen = { lease, atMs: clock.now() };
      }
      if (clock.now() - startMs > waitMsMax)
        throw new ReleaseError(
          `${holder} is still running; to abort it, run "agent delete lease -n ${name.namespace} ${name.name}"`,
        );
    } catch (error) {
      if (!isReason(error, "AlreadyExists", "Conflict")) throw error;
    }
    await untilAborted(sleep(clock, retryIntervalMs), signal);
  }
}

/** Runs `work` with a client that holds the lock, on behalf of the dashboard. */
export async function withDeploymentLock<T>(context: ReleaseContext, work: (client: Client) => Promise<T>): Promise<T> {
  const lock = await acquireDeploymentLock(context, "the dashboard");
  try {
    return await work(lock.client);
  } finally {
    await lock.release();
  }
}

/** Each holder creates its own Lease, so the UID tells two deployments by the same user apart. */
function hold(context: ReleaseContext, { metadata: { uid } }: Lease): DeploymentLock {
  const { client, clock } = context;
  const name = lockNameOf(context);
  let lost: ReleaseError | undefined;
  let renewals = 0;
  let renewal: Promise<void> | undefined;
  const renew = async (): Promise<void> => {
    const sentMs = clock.now();
    const patch = [
      { op: "test", path: "/metadata/uid", value: uid },
      { op: "add", path: "/spec/renewTime", value: formatMicroTime(sentMs) },
      // Every write waits for a renewal, and the server delays an update that changes only `renewTime`.
      { op: "add", path: "/metadata/annotations", value: { "kubun.dev/renewals": String(++renewals) } },
    ];
    try {
      await client.patch(leases, name, patch, { type: "json" });
    } catch (error) {
      if (!isReason(error, "NotFound", "Invalid")) throw error;
      lost ??= new ReleaseError(
        "this deployment lost its lock to another one, and was stopped; check the history before you repeat it",
      );
    }
    // The process may have been suspended while the response was on its way.
    if (!lost && clock.now() - sentMs > leaseDurationMs / 2) await renew();
  };
  const renewOnce = () => (renewal ??= renew().finally(() => (renewal = undefined)));
  const guard = async <T>(isWrite: boolean, send: () => Promise<T>): Promise<T> => {
    if (isWrite && !lost) await renewOnce();
    if (lost) throw lost;
    return send();
  };
  // If the API server is unreachable, the next write reports it.
  const stopRenewing = repeat(clock, renewIntervalMs, () => renewOnce().catch(() => undefined));
  return {
    client: {
      get: (...args) => guard(false, () => client.get(...args)),
      list: (...args) => guard(false, () => client.list(...args)),
      watch: (...args) => client.watch(...args),
      create: (...args) => guard(!args[2]?.dryRun, () => client.create(...args)),
      createSubresource: (...args) => guard(true, () => client.createSubresource(...args)),
      update: (...args) => guard(!args[2]?.dryRun, () => client.update(...args)),
      patch: (...args) => guard(!args[3].dryRun, () => client.patch(...args)),
      delete: (...args) => guard(true, () => client.delete(...args)),
      raw: (path, init) => guard(!/^(GET|HEAD)$/.test(init?.method ?? "GET"), () => client.raw(path, init)),
    },
    async release(other = client) {
      stopRenewing();
      if (lost) return;
      lost = new ReleaseError("this deployment has ended");
      const result = other.delete(leases, name, { preconditions: { uid } }).catch(() => undefined);
      await raceTimeout(clock, renewIntervalMs, { result, late: undefined });
    },
  };
}

/** Returns true if no client is deploying. For display only, because it compares the clocks of two machines. */
export async function isLockAbandoned(context: ReleaseContext): Promise<boolean> {
  try {
    const lease = await undefinedIfNotFound(context.client.get(leases, lockNameOf(context)));
    return isAbandoned(lease, context.clock.now());
  } catch (error) {
    if (isReason(error, "Forbidden")) return false;
    throw error;
  }
}

/** Lists the applications that are being deployed in `namespace`, or in all namespaces. */
export async function listLockedApplications(
  { client, clock }: Pick<ReleaseContext, "client" | "clock">,
  namespace?: string,
): Promise<readonly Pick<ReleaseContext, "application" | "namespace">[]> {
  const { items } = await client.list(leases, { namespace });
  return items
    .filter((lease) => lease.metadata.name.endsWith(lockSuffix) && !isAbandoned(lease, clock.now()))
    .map(({ metadata }) => ({
      namespace: metadata.namespace,
      application: metadata.name.slice(0, -lockSuffix.length),
    }));
}

function isAbandoned(lease: Lease | undefined, nowMs: number): boolean {
  const ageMs = nowMs - (parseTime(lease?.spec?.renewTime) ?? 0);
  return ageMs > 3 * leaseDurationMs || ageMs < -clockSkewMsMax;
}
