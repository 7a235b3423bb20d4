/** Runs the requests of each application one at a time, and clears away what they leave behind. */
import { releaseOfLabel } from "#api/application/index.ts";
import { resourceReferences, undefinedIfNotFound } from "#api/client/index.ts";
import { compareByCreationTime, parseTime } from "#api/index.ts";
import { delegationResource } from "#api/kubun/index.ts";
import { type ControllerDescriptor, deleteObject, watch, watchChanges } from "#control/controllers/public.ts";
import { errorMessage, sleep } from "#lib/base/index.ts";
import { isOpenRequest, orderOfLabel, type ReleaseRequest, releaseRequests } from "../api/index.ts";
import type { ReleaseOptions, ReleaseTool } from "./driver.ts";
import { closeAbandonedReleases } from "./records.ts";
import { ReleaseRun, writeRequestStatus } from "./run.ts";

const { configMaps, pods, secrets } = resourceReferences;
/** How long a finished request stays for its client, and an order for its request. */
const retentionMs = 10 * 60_000;
const finishedMax = 10;

const keysOf = ({ metadata, spec }: ReleaseRequest): readonly string[] => [`${metadata.namespace}/${spec.application}`];
const rankOf = ({ spec, status }: ReleaseRequest): string =>
  `${status?.phase === "Deploying" ? 0 : 1}${spec.author?.time}`;

/** @param tools by `ManagedApplication.tool` */
export const releaseController = (tools: ReadonlyMap<string, ReleaseTool>): ControllerDescriptor<ReleaseOptions> => ({
  name: "release-controller",
  concurrency: 4,
  // Only for the history and its problem. Everything that a release deploys is written as its author.
  permissions: [
    { apiGroups: [delegationResource.group], resources: [delegationResource.resource], verbs: ["impersonate"] },
    { apiGroups: [releaseRequests.group], resources: [releaseRequests.plural], verbs: ["get", "delete"] },
    { apiGroups: [releaseRequests.group], resources: [`${releaseRequests.plural}/status`], verbs: ["patch"] },
    { apiGroups: [""], resources: ["configmaps", "secrets"], verbs: ["create", "delete", "get", "list", "patch"] },
    {
      apiGroups: ["apps", "batch"],
      resources: ["deployments", "daemonsets", "jobs", "cronjobs"],
      verbs: ["get", "patch"],
    },
  ],
  setUp(context) {
    const { client, world, informers } = context;
    const requests = informers.informer(releaseRequests, { isOptional: true });
    requests.addIndex("application", keysOf);
    const records = informers.informer(configMaps, { labelSelector: releaseOfLabel });
    const runs = new Map<string, ReleaseRun>();
    const failures = new Map<string, { readonly sinceMs: number; readonly error: unknown }>();
    const stopped = new AbortController();
    let enqueue: (key: string) => void = () => undefined;

    function start(key: string, request: ReleaseRequest): ReleaseRun {
      const run = new ReleaseRun({ ...context, tools, stopped: stopped.signal }, request);
      const pause = (error: unknown): Promise<void> | undefined => {
        if (stopped.signal.aborted) return undefined;
        world.log.warn("failed to end a release", { application: key, error: errorMessage(error) });
        failures.set(key, { sinceMs: failures.get(key)?.sinceMs ?? world.clock.monotonicMs(), error });
        return sleep(world.clock, 5000);
      };
      void run
        .carryOut()
        .then(() => failures.delete(key), pause)
        .then(() => runs.delete(key) && enqueue(key));
      return run;
    }

    /** Returns whether anything is left to expire. */
    async function cleanUp(key: string, all: readonly ReleaseRequest[]): Promise<boolean> {
      const [namespace, application] = key.split("/") as [string, string];
      const ageMs = (time: string | undefined): number => world.clock.now() - (parseTime(time) ?? 0);
      const finished = all
        .filter((each) => !isOpenRequest(each) && !each.metadata.deletionTimestamp)
        .sort(compareByCreationTime);
      const isExpired = (each: ReleaseRequest, index: number): boolean =>
        index < finished.length - finishedMax || ageMs(each.status?.endTime) >= retentionMs;
      for (const each of finished.filter(isExpired)) await deleteObject(client, releaseRequests, each);
      const selection = { namespace, labelSelector: `${orderOfLabel}=${application}`, metadataOnly: true } as const;
      const parts = (await client.list(secrets, selection)).items.filter(({ metadata }) => !metadata.deletionTimestamp);
      for (const { metadata } of parts) {
        const request = all.find((each) => metadata.name.startsWith(`${each.metadata.name}.`));
        if (request ? !isOpenRequest(request) : ageMs(metadata.creationTimestamp) >= retentionMs)
          await undefinedIfNotFound(client.delete(secrets, { namespace, name: metadata.name }));
      }
      return finished.length + parts.length > 0;
    }

    return {
      watches: [
        watch(requests, keysOf),
        watchChanges(informers.informer(pods), ({ object }) => {
          for (const run of runs.values())
            run.hasPodChanged ||= run.request.metadata.namespace === object.metadata.namespace;
        }),
        watch(records, ({ metadata, data }) =>
          data?.["release"]?.includes('"Deploying"')
            ? [`${metadata.namespace}/${metadata.labels![releaseOfLabel]}`]
            : [],
        ),
        {
          synced: Promise.resolve(),
          start(add) {
            enqueue = add;
            return () => (enqueue = () => undefined);
          },
        },
      ],
      stop: () => stopped.abort(new Error("the server is no longer the leader")),
      problem() {
        const [key, failure] =
          failures.entries().find(([, each]) => world.clock.monotonicMs() - each.sinceMs > 15_000) ?? [];
        return failure && `cannot record the outcome of a release of ${key}: ${errorMessage(failure.error)}`;
      },
      async reconcile(key) {
        const all = requests.byIndex("application", key);
        const open = all.filter(isOpenRequest).sort((a, b) => (rankOf(a) < rankOf(b) ? -1 : 1));
        const run = runs.get(key) ?? (open[0] && runs.getOrInsert(key, start(key, open[0])));
        if (run === undefined) {
          const [namespace, application] = key.split("/") as [string, string];
          await closeAbandonedReleases({ client, namespace, application });
          failures.delete(key);
          return (await cleanUp(key, all)) ? { requeueAfterMs: retentionMs } : undefined;
        }
        const { metadata, spec } = run.request;
        const queued = open.filter((each) => each.metadata.uid !== metadata.uid);
        run.successors = queued.map((each) => each.spec);
        const own = all.find((each) => each.metadata.uid === metadata.uid);
        if (!own || own.metadata.deletionTimestamp) run.cancel("its request was deleted");
        const message = `waiting for the deployment that ${spec.author?.user} began at ${spec.author?.time}; to cancel that one, run "agent delete releaserequest -n ${metadata.namespace} ${metadata.name}"`;
        const isBrief = (each: ReleaseRequest): boolean =>
          world.clock.now() - (parseTime(each.spec.author?.time) ?? 0) < 2000;
        for (const each of queued.filter((other) => other.status?.message !== message && !isBrief(other)))
          await writeRequestStatus(client, each, { phase: "Queued", message });
        return queued.some(isBrief) ? { requeueAfterMs: 1000 } : undefined;
      },
    };
  },
});
