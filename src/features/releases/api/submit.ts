/** The client's side of a deployment: it submits a request, and follows its status. */
import { bytesToHex, randomBytes, utf8ToBytes } from "@noble/hashes/utils.js";
import { type Client, type ObjectName, resourceReferences, undefinedIfNotFound } from "#api/client/index.ts";
import { ApiError, isReason } from "#api/index.ts";
import { errorMessage, pollDelayMs, sleep, untilAborted } from "#lib/base/index.ts";
import { type ReleaseContext, ReleaseError } from "./context.ts";
import type { ManagedApplication } from "./deployment.ts";
import { listReleases } from "./history.ts";
import {
  digestOf,
  type Intent,
  isOpenRequest,
  type Order,
  orderOfLabel,
  orderPartName,
  orderPartsMax,
  type ReleaseRequest,
  releaseRequests,
  type RequestStatus,
} from "./request.ts";

export interface SubmitOptions extends Partial<Pick<Order, "accepted" | "waits" | "timeoutMs">> {
  /** From this call on, the release runs without the client. */
  readonly onSubmit?: ((request: ObjectName) => void) | undefined;
}

/** The leader has ended a release without success. */
export class FailedReleaseError extends ReleaseError {
  readonly status: RequestStatus;

  constructor(status: RequestStatus) {
    super(status.phase === "Canceled" ? `the release was canceled: ${status.message}` : status.message);
    this.status = status;
  }
}

const { secrets } = resourceReferences;
const partBytes = 900_000;
/** Longer than a failover. */
const silenceMsMax = 60_000;

/** Returns the number of the new release, or undefined if nothing changed. */
export async function submitRelease(
  application: ManagedApplication,
  intent: Intent,
  { accepted = [], waits = true, timeoutMs, onSubmit }: SubmitOptions = {},
): Promise<number | undefined> {
  const { client, namespace, tool, name: given } = application;
  const name = `${application.application}-${bytesToHex(randomBytes(5))}`;
  // Whoever may read the digest must not be able to guess a password from it.
  const order = { tool, name: given, intent, accepted, waits, timeoutMs, salt: bytesToHex(randomBytes(16)) };
  const text = JSON.stringify(order satisfies Order & { salt: string });
  const bytes = utf8ToBytes(text);
  const parts = Array.from({ length: Math.ceil(bytes.length / partBytes) }, (_, index) => ({
    metadata: { namespace, name: orderPartName(name, index), labels: { [orderOfLabel]: application.application } },
    immutable: true,
    data: { order: bytes.subarray(index * partBytes, (index + 1) * partBytes).toBase64() },
  }));
  if (parts.length > orderPartsMax)
    throw new ReleaseError(
      `a release may have at most ${(orderPartsMax * partBytes) / 1e6} MB; move files into images`,
    );
  const spec = { application: application.application, action: intent.action, parts: parts.length };
  let request: ReleaseRequest;
  try {
    await Promise.all(parts.map((part) => client.create(secrets, part)));
    request = await client.create(releaseRequests, {
      metadata: { namespace, name },
      spec: { ...spec, digest: digestOf(text) },
    });
  } catch (error) {
    // After any other error, the request may exist.
    if (error instanceof ApiError && error.code < 500)
      await Promise.allSettled(parts.map(({ metadata }) => client.delete(secrets, metadata)));
    const isUnserved = isReason(error, "NotFound") && !error.status.details?.name;
    throw isUnserved
      ? new ReleaseError('this cluster is still starting, or is older than this command and needs "agent upgrade"')
      : error;
  }
  onSubmit?.({ namespace, name });
  return follow(application, request, waits);
}

async function follow(
  application: ManagedApplication,
  { metadata: { name, uid } }: ReleaseRequest,
  waits: boolean,
): Promise<number | undefined> {
  const { client, clock, namespace, historyCommand, report, warn } = application;
  let seen: RequestStatus | undefined;
  let contactMs = clock.now();
  return poll(application, async () => {
    const request = await undefinedIfNotFound(client.get(releaseRequests, { namespace, name })).catch(
      (error: unknown) => {
        application.signal.throwIfAborted();
        const isPassing = !(error instanceof ApiError) || error.code >= 500 || error.code === 429;
        if (isPassing && clock.now() - contactMs < silenceMsMax) return null;
        throw new ReleaseError(
          `cannot follow the release: ${errorMessage(error)}\n"${historyCommand}" shows its outcome.`,
        );
      },
    );
    if (request === null) return undefined;
    const status =
      request?.metadata.uid === uid && !request.metadata.deletionTimestamp
        ? request.status
        : await recordedStatusOf(application, uid);
    if (status === undefined) {
      if (clock.now() - contactMs < silenceMsMax) return undefined;
      await client.delete(releaseRequests, { namespace, name });
      throw new ReleaseError(
        "the leader has not begun the release; finish the cluster's upgrade, or enable its controllers",
      );
    }
    contactMs = clock.now();
    if (status.phase === "Queued" && status.message !== seen?.message) warn(status.message!);
    for (const { subject, text } of status.steps?.slice(seen?.steps?.length) ?? [])
      if (subject === undefined) warn(text);
      else report(subject, text);
    seen = status;
    if (status.phase === "Succeeded" || (status.hasStarted && !waits)) return { value: status.release };
    if (status.phase === "Failed" || status.phase === "Canceled") throw new FailedReleaseError(status);
    return undefined;
  });
}

/** For a request that is gone: it was canceled, or it has expired while the client was suspended. */
async function recordedStatusOf(context: ReleaseContext, uid: string): Promise<RequestStatus> {
  const { status, number, message } = (await listReleases(context)).find(({ request }) => request === uid) ?? {};
  return status === "Succeeded" || status === "Failed"
    ? { phase: status, release: number, message }
    : { phase: "Canceled", message: "its request was deleted" };
}

async function poll<T>({ clock, signal }: ReleaseContext, check: () => Promise<{ value: T } | undefined>): Promise<T> {
  for (const startMs = clock.now(); ;) {
    const result = await check();
    if (result) return result.value;
    await untilAborted(sleep(clock, Math.min(500, pollDelayMs(10, (clock.now() - startMs) / 2))), signal);
  }
}

/** Lists the requests that are queued or running in `namespace`, or in all namespaces. */
export const listOpenRequests = async (client: Client, namespace?: string): Promise<readonly ReleaseRequest[]> =>
  (await undefinedIfNotFound(client.list(releaseRequests, { namespace })))?.items.filter(isOpenRequest) ?? [];

/** Cancels the application's queued and running releases, and waits until the leader has let go of it. */
export async function cancelReleases(context: ReleaseContext): Promise<void> {
  const { client, clock, namespace, application, warn } = context;
  const open = (await listOpenRequests(client, namespace)).filter(({ spec }) => spec.application === application);
  // The running one goes last, or a queued one would begin.
  for (const { metadata, spec, status } of open.toSorted((a, b) => Number(isRunning(a)) - Number(isRunning(b)))) {
    await undefinedIfNotFound(client.delete(releaseRequests, { namespace, name: metadata.name }));
    if (!status?.hasStarted) warn(`canceled the deployment that ${spec.author?.user} began at ${spec.author?.time}`);
  }
  if (open.length === 0) return;
  const endMs = clock.now() + 10_000;
  await poll(context, async () => {
    const isDeploying = (await listReleases(context)).some(({ status }) => status === "Deploying");
    return isDeploying && clock.now() < endMs ? undefined : { value: undefined };
  });
}

const isRunning = ({ status }: ReleaseRequest): boolean => status?.phase === "Deploying";
