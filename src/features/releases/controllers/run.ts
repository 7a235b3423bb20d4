/**
 * Carries out one request. All that it must remember is in the request's status and in the history, so a new leader
 * plans again and continues.
 *
 *     read the order ─► plan ─► check risks ─► record ─► apply ─► record the outcome ─► roll back, if asked to
 */
import { type Client, createClient, undefinedIfNotFound } from "#api/client/index.ts";
import { ApiError, isReason, parseTime } from "#api/index.ts";
import { delegationHeader } from "#api/kubun/index.ts";
import type { ControllerContext } from "#control/controllers/public.ts";
import { errorMessage, repeat, shortLine, sleep, untilAborted } from "#lib/base/index.ts";
import {
  delegatedSubjectOf,
  describeRisk,
  type History,
  type Intent,
  isCompletedRelease,
  isOpenRequest,
  listReleases,
  type Order,
  type Release,
  ReleaseError,
  type ReleaseRequest,
  releaseRequests,
  rememberRemovedRoutes,
  type RequestStatus,
  type Risk,
  unacceptedRisksOf,
} from "../api/index.ts";
import { applyPlan, deleteUnusedObjects, planIntent, type PlannedIntent } from "./apply.ts";
import type { ReleaseDriver, ReleaseOptions, ReleaseTool } from "./driver.ts";
import { readOrder } from "./order.ts";
import { verdictOf } from "./patience.ts";
import {
  beginRelease,
  closeAbandonedReleases,
  endRelease,
  markIfMixed,
  type ReleaseOutcome,
  requireRecordedPlan,
} from "./records.ts";

interface RunContext extends ControllerContext<ReleaseOptions> {
  readonly tools: ReadonlyMap<string, ReleaseTool>;
  /** Aborts when this server stops leading. */
  readonly stopped: AbortSignal;
}

interface Outcome extends ReleaseOutcome, Pick<RequestStatus, "unconfirmed" | "rollsBack"> {
  readonly phase: "Succeeded" | "Failed" | "Canceled";
}

class Cancellation extends Error {}

class UnconfirmedError extends ReleaseError {
  readonly risks: readonly Risk[];

  constructor(risks: readonly Risk[]) {
    super([...risks.map(describeRisk), "No service was changed. To continue anyway, add --yes."].join("\n"));
    this.risks = risks;
  }
}

const stepsMax = 1500;
const stepCharactersMax = 100_000;
const retriesMax = 6;
/** After a timeout has passed, a resumed release still gets this long to find out which services are ready. */
const resumeGraceMs = 20_000;
const queuedMsMax = 12 * 60 * 60_000;

const isPassing = (error: unknown): boolean =>
  error instanceof ApiError && (error.code >= 500 || error.code === 429 || isReason(error, "Conflict"));

function withRollbackDecision(outcome: Outcome, planned: PlannedIntent | undefined): Outcome {
  if (outcome.phase !== "Failed" || !planned?.rollsBack?.()) return { ...outcome, rollsBack: false };
  const tasks = planned.unfinishedTasks?.() ?? [];
  if (tasks.length === 0) return { ...outcome, rollsBack: true };
  const reason = `Nothing was rolled back, because ${tasks.join(", ")} has not finished, and a rollback would end it part-way.`;
  const remedy = 'Once it has finished, deploy again, or run "agent compose rollback".';
  return { ...outcome, rollsBack: false, message: `${outcome.message}\n${reason} ${remedy}` };
}

/** Does nothing if the request is gone. */
export async function writeRequestStatus(
  client: Client,
  { metadata }: ReleaseRequest,
  status: RequestStatus,
): Promise<void> {
  const patch = [
    { op: "test", path: "/metadata/uid", value: metadata.uid },
    { op: "add", path: "/status", value: status },
  ];
  const written = client.patch(releaseRequests, metadata, patch, { type: "json", subresource: "status" });
  await written.catch((error: unknown) => (isReason(error, "NotFound") ? undefined : Promise.reject(error)));
}

export class ReleaseRun {
  successors: readonly ReleaseRequest["spec"][] = [];
  hasPodChanged = false;
  readonly request: ReleaseRequest;
  readonly #context: RunContext;
  readonly #history: History;
  readonly #canceled = new AbortController();
  #status: RequestStatus = { phase: "Deploying" };
  #saved: RequestStatus | undefined;
  #saving: Promise<void> = Promise.resolve();
  #progressMs = 0;
  #tasks = 0;

  constructor(context: RunContext, request: ReleaseRequest) {
    this.#context = context;
    this.request = request;
    this.#history = {
      client: context.client,
      namespace: request.metadata.namespace,
      application: request.spec.application,
    };
  }

  cancel(reason: string): void {
    this.#canceled.abort(new Cancellation(reason));
  }

  /** Rejects if the outcome could not be written. */
  async carryOut(): Promise<void> {
    const { client, world, stopped } = this.#context;
    const now = (): string => new Date(world.clock.now()).toISOString();
    // The informer may lag behind the end of the last run.
    const live = await undefinedIfNotFound(client.get(releaseRequests, this.request.metadata));
    if (live?.metadata.uid !== this.request.metadata.uid || !isOpenRequest(live)) return;
    const isResumed = live.status?.phase === "Deploying";
    this.#status = isResumed ? live.status! : { phase: "Deploying", startTime: now() };
    await Promise.all([this.#save(), closeAbandonedReleases(this.#history, undefined, live.metadata.uid)]);
    const outcome = await this.#retrying(isResumed, (isRepeat) => this.#deploy(isRepeat)).catch((error: unknown) =>
      this.#outcomeOf(error),
    );
    stopped.throwIfAborted();
    if (outcome.phase !== "Succeeded") await closeAbandonedReleases(this.#history, outcome);
    const { phase, message } = outcome;
    // The queue waits for this write, so an outcome that is too large is stored without its details.
    await this.#save({ ...outcome, endTime: now() }).catch(() =>
      this.#save({ phase, message: message?.slice(0, 2000), unconfirmed: undefined, steps: undefined }),
    );
  }

  async #retrying(isResumed: boolean, work: (isRepeat: boolean) => Promise<Outcome>): Promise<Outcome> {
    const { world, stopped } = this.#context;
    for (let retries = 0; ; retries++) {
      try {
        return await work(isResumed || retries > 0);
      } catch (error) {
        if (!isPassing(error) || retries === retriesMax) throw error;
        await untilAborted(sleep(world.clock, 250 * 2 ** retries), AbortSignal.any([stopped, this.#canceled.signal]));
      }
    }
  }

  #outcomeOf(error: unknown): Outcome {
    const message = errorMessage(error);
    if (error instanceof UnconfirmedError) return { phase: "Failed", message, unconfirmed: error.risks };
    return { phase: error instanceof Cancellation || isReason(error, "Unauthorized") ? "Canceled" : "Failed", message };
  }

  async #deploy(isResumed: boolean): Promise<Outcome> {
    const { metadata, spec } = this.request;
    const nowMs = this.#context.world.clock.now();
    const submittedMs = parseTime(spec.author?.time) ?? 0;
    const history = await listReleases(this.#history);
    const [first, second] = history.filter(({ request }) => request === metadata.uid);
    if (first) this.#update({ release: first.number });
    if (first?.status === "Succeeded") return { phase: "Succeeded" };
    if (first && first.status !== "Deploying" && !this.#status.rollsBack)
      return { phase: first.status === "Failed" ? "Failed" : "Canceled", message: first.message };
    // Servers of 6773f193d do not stamp requests, and their clients deploy without one.
    const isCopy = !spec.author?.delegation || Math.abs(parseTime(metadata.creationTimestamp)! - submittedMs) > 60_000;
    if (isCopy) throw new Cancellation("its request was copied or restored; deploy again");
    const isOvertaken = history.some(
      ({ request, time }) => !request && parseTime(time)! > submittedMs && parseTime(time)! < nowMs,
    );
    if (isOvertaken || (!isResumed && nowMs - submittedMs > queuedMsMax))
      throw new Cancellation("its request is out of date; deploy again");

    const order = await readOrder(this.#authorClient(this.#context.stopped), this.request);
    const isRecovering = this.#status.rollsBack && first?.status === "Failed";
    const outcome = isRecovering
      ? { ...this.#status, phase: "Failed" as const }
      : await this.#attempt(order, order.intent, first, isResumed);
    const number = second?.rollbackTo ?? history.findLast(isCompletedRelease)?.number;
    if (!outcome.rollsBack || number === undefined) return outcome;
    const { phase, message, unconfirmed } =
      second && second.status !== "Deploying"
        ? { ...second, phase: second.status, unconfirmed: undefined }
        : await this.#attempt(
            { ...order, accepted: [], timeoutMs: undefined },
            { action: "Rollback", number, isAutomatic: true },
            second,
            second !== undefined,
          );
    if (phase === "Succeeded")
      return { ...outcome, message: `${outcome.message}\nRolled back the project ${order.name} to release ${number}.` };
    const failed = (await listReleases(this.#history)).find(({ request }) => request === metadata.uid);
    if (failed) await markIfMixed(this.#history, failed, number);
    const cause = unconfirmed
      ? `needs your confirmation: ${unconfirmed.map(describeRisk).join("; ")}`
      : `failed too: ${message}`;
    return {
      ...outcome,
      message: `${outcome.message}\nThe rollback to release ${number} ${cause}\nTo review it, run "agent compose rollback ${number}".`,
    };
  }

  /** Every request of the result is authorized and admitted as the author's, whose credential must still be valid. */
  #authorClient(signal: AbortSignal): Client {
    const delegation = `${this.request.spec.author!.delegation}.${delegatedSubjectOf(this.request)}`;
    const { client } = this.#context;
    return createClient({
      userAgent: "release-controller",
      async transport(request) {
        const body = request.body && (await request.text());
        signal.throwIfAborted();
        const { pathname, search } = new URL(request.url);
        request.headers.set(delegationHeader, delegation);
        return client.raw(pathname + search, { method: request.method, headers: request.headers, body });
      },
    });
  }

  /** Rejects only with an error that may pass. */
  async #attempt(order: Order, intent: Intent, resumed: Release | undefined, isResumed: boolean): Promise<Outcome> {
    const { world, stopped, options } = this.#context;
    const ended = new AbortController();
    const signal = AbortSignal.any([stopped, this.#canceled.signal, ended.signal]);
    this.#progressMs = world.clock.monotonicMs();
    const graceEndMs = world.clock.monotonicMs() + (isResumed ? resumeGraceMs : 0);
    const stopWatching = repeat(world.clock, 500, () => this.#watch(order, ended, graceEndMs));
    const isRecovery = intent !== order.intent;
    let release = resumed;
    let historyLimit: number | undefined;
    let planned: PlannedIntent | undefined;
    try {
      const driver = await this.#open(order, signal);
      planned = await planIntent(driver, intent);
      const { plan } = planned;
      // The other risks compare with the state before the release, which is gone.
      const found = plan.risks.filter(({ type }) => !resumed || type === "author" || type === "host");
      const risks = unacceptedRisksOf(found, order.accepted);
      if (risks.length > 0) throw new UnconfirmedError(risks);
      if (resumed) requireRecordedPlan(resumed, plan);
      else await planned.checkImages();
      // The names in the record depend on the key in the settings, which a later plan must find.
      await rememberRemovedRoutes(driver, plan.state, plan.declaration);
      const { metadata, spec } = this.request;
      const author = { request: metadata.uid, user: spec.author!.user, nowMs: world.clock.now() };
      historyLimit = plan.draft.historyLimit;
      release ??= await beginRelease(this.#history, plan, author);
      this.#update({ release: this.#status.release ?? release?.number });
      const applying = applyPlan(driver, planned, {
        ...options,
        release,
        startTime: new Date(parseTime(this.#status.startTime)! + Number(isRecovery)).toISOString(),
        isResumed,
        waits: order.waits || isRecovery,
        announceStart: () => this.#update(isRecovery ? {} : { hasStarted: true }),
        isAwaited: () => this.successors.length > 0,
        awaitTask: () => this.#awaitTask(),
      });
      await untilAborted(applying, signal);
      if (!order.waits && !isRecovery) await planned.monitor?.();
      stopped.throwIfAborted();
      if (release) await endRelease(this.#history, release, { phase: "Succeeded" }, historyLimit);
      await deleteUnusedObjects(driver, plan).catch(
        (error: unknown) => signal.aborted || driver.warn(`cannot delete old configuration: ${errorMessage(error)}`),
      );
      return { phase: "Succeeded" };
    } catch (thrown) {
      const error: unknown = signal.aborted ? signal.reason : thrown;
      // Other services may still be waiting or writing.
      ended.abort(error);
      stopped.throwIfAborted();
      if (isPassing(error)) throw error;
      if (release === undefined) return this.#outcomeOf(error);
      const outcome = withRollbackDecision(this.#outcomeOf(error), planned);
      if (outcome.rollsBack) await this.#save({ rollsBack: true, message: outcome.message });
      else await markIfMixed(this.#history, release);
      await endRelease(this.#history, release, outcome, historyLimit);
      return outcome;
    } finally {
      stopWatching();
    }
  }

  async #open({ tool, name }: Order, signal: AbortSignal): Promise<ReleaseDriver> {
    const { tools, world } = this.#context;
    const driver = await tools.get(tool)?.({
      ...this.#history,
      client: this.#authorClient(signal),
      clock: world.clock,
      signal,
      name,
      awaitChange: async (isDue) => {
        for (let ms = 0; ms < 250 && !this.hasPodChanged && !isDue?.(); ms += 10) await sleep(world.clock, 10);
        this.hasPodChanged = false;
      },
      report: (subject, text) => this.#addStep({ subject: shortLine(subject), text }),
      warn: (text) => this.#addStep({ text: shortLine(text, 1000) }),
    });
    if (driver?.application !== this.#history.application)
      throw new ReleaseError("the order is for another application");
    return driver;
  }

  async #watch({ waits, timeoutMs, name }: Order, ended: AbortController, graceEndMs: number): Promise<void> {
    const { clock } = this.#context.world;
    const idleMs = clock.monotonicMs() - this.#progressMs;
    const isDetached = !waits && this.#status.hasStarted === true;
    const verdict = verdictOf({ idleMs, isDetached, isTaskRunning: this.#tasks > 0, successors: this.successors });
    const runningMs = clock.now() - parseTime(this.#status.startTime)!;
    if (verdict === "superseded") this.cancel("it made no progress, and a newer release was waiting");
    if (verdict === "stuck" || (runningMs > (timeoutMs ?? Infinity) && clock.monotonicMs() >= graceEndMs))
      ended.abort(
        new ReleaseError(
          `${name} is not ready after ${Math.floor(Math.min(runningMs, timeoutMs ?? Infinity) / 1000)} s; "agent status" shows why`,
        ),
      );
    await this.#save().catch(() => undefined);
  }

  #awaitTask(): Disposable {
    this.#tasks++;
    return {
      [Symbol.dispose]: () => {
        this.#tasks--;
        this.#update({});
      },
    };
  }

  #addStep(step: NonNullable<RequestStatus["steps"]>[number]): void {
    const { steps = [] } = this.#status;
    // A new leader repeats the steps.
    const isNew = !steps.some(({ subject, text }) => subject === step.subject && text === step.text);
    if (isNew)
      this.#update(
        steps.length < stepsMax && JSON.stringify(steps).length < stepCharactersMax ? { steps: [...steps, step] } : {},
      );
  }

  /** Counts as progress. `#watch` repeats a write that fails. */
  #update(changes: Partial<RequestStatus>): void {
    this.#progressMs = this.#context.world.clock.monotonicMs();
    void this.#save(changes).catch(() => undefined);
  }

  /** The changes that arrive during a write share the next one. */
  #save(changes: Partial<RequestStatus> = {}): Promise<void> {
    if (Object.keys(changes).length > 0) this.#status = { ...this.#status, ...changes };
    const write = async (): Promise<void> => {
      const status = this.#status;
      if (status !== this.#saved) await writeRequestStatus(this.#context.client, this.request, status);
      this.#saved = status;
    };
    return (this.#saving = this.#saving.then(write, write));
  }
}
