/**
 * The kubelet's backup endpoints: backup and restore jobs from the leader, and restic's access to hosted repositories.
 */
import type { KubeletRoute } from "#api/kubelet/index.ts";
import { type Clock, streamFromChunks, raceTimeout } from "#lib/base/index.ts";
import type { Infer, Schema } from "#lib/base/schema/index.ts";
import { type KubeletRouter, RequestError } from "#node/kubelet/public.ts";
import type { BackupJobReport, VolumeToBackUp } from "../api/backups.ts";
import { backupJobRoutes, repositoryHostRoutes } from "../api/kubelet-routes.ts";
import type { ServeRepository } from "../restic/index.ts";
import type { HostPathRestores } from "./host-path-restores.ts";
import type { HostedRepositories } from "./hosted-repositories.ts";
import { type BackupJobControl, backupJobFailureOf, type VolumeBackups } from "./volume-backups.ts";

export interface NodeBackups {
  readonly volumes: VolumeBackups;
  readonly hostPaths: HostPathRestores;
  readonly measure: (volumes: readonly VolumeToBackUp[], signal: AbortSignal) => Promise<number[]>;
  /** Counts the files of deleted claims as free, because they make way for a backup. */
  readonly roomIn: (directory: string | undefined) => Promise<number | undefined>;
  readonly kept: HostedRepositories;
  readonly serve: ServeRepository;
  /** Rejects if a backup directory is on a mount that hangs. Serving it would block the whole kubelet. */
  readonly probe: (directory: string | undefined) => Promise<unknown>;
}

const repositoryPath = "/backups/repository/";
const reportMs = 2_000;

export function serveBackups(
  clock: Clock,
  { volumes, hostPaths, measure, roomIn, kept, serve, probe }: NodeBackups,
  router: KubeletRouter,
): void {
  const serveJob = <Job extends object, Result>(
    route: KubeletRoute<Job, Result>,
    work: NoInfer<(job: Job, control: BackupJobControl) => Promise<Infer<Schema<Result>>>>,
  ) => router.serve(route, async (job, signal) => answerJob(clock, signal, (control) => work(job, control)));

  serveJob(backupJobRoutes.save, (job, control) => volumes.save(job, control));
  serveJob(backupJobRoutes.restore, (job, control) => volumes.restore(job, control).then((lost) => lost ?? true));
  serveJob(backupJobRoutes.hasVolume, ({ directory }) => volumes.has(directory));
  serveJob(backupJobRoutes.inspect, (query, { signal }) => hostPaths.inspect(query, signal));
  serveJob(backupJobRoutes.measure, (job, { signal }) => measure(job.volumes, signal));
  serveJob(backupJobRoutes.restoreHostPath, (job, { signal }) => hostPaths.restore(job, signal));
  serveJob(backupJobRoutes.keepDamaged, async (job) => {
    await probe(job.directory);
    await kept.keepDamaged(job);
    return true;
  });

  router.serve(repositoryHostRoutes.grant, async (grant) => {
    await probe(grant.directory);
    kept.grant(grant);
    return true;
  });
  router.serve(repositoryHostRoutes.list, async (query) => {
    await probe(query.directory);
    const listing = await kept.list(query);
    return query.measuresRoom ? { ...listing, freeBytes: await roomIn(query.directory) } : listing;
  });
  // The token is sent as the basic auth password. restic gets no client certificate, because it follows redirects,
  // and a hostile repository host could make it present the certificate to another kubelet.
  router.serveRaw(`${repositoryPath}*`, async (request, path) => {
    const [, credentials = ""] = /^Basic ([\w+/]+=*)$/.exec(request.headers.get("Authorization") ?? "") ?? [];
    const repository = kept.find(tokenOf(credentials));
    if (repository === undefined) throw new RequestError(401, "Unauthorized");
    return serve(request, path.slice(repositoryPath.length), repository);
  });
}

function tokenOf(credentials: string): string {
  try {
    return atob(credentials).split(":")[1] ?? "";
  } catch {
    return "";
  }
}

/** Streams a job's progress and result. Closing the connection cancels the job. Progress lines double as heartbeats. */
function answerJob<Result>(
  clock: Clock,
  signal: AbortSignal,
  work: (control: BackupJobControl) => Promise<Result>,
): Response {
  let progress = "";
  const onProgress = (text: string): void => {
    progress = text;
  };
  const result = work({ signal, onProgress }).then((value) => ({ result: value }), backupJobFailureOf);
  const lineOf = (report: BackupJobReport) => new TextEncoder().encode(`${JSON.stringify(report)}\n`);
  async function* lines(): AsyncGenerator<Uint8Array> {
    for (;;) {
      const outcome = await raceTimeout(clock, reportMs, { result, late: undefined });
      yield lineOf(outcome ?? { progress });
      if (outcome !== undefined) return;
    }
  }
  return new Response(streamFromChunks(lines()), { headers: { "Content-Type": "application/jsonl" } });
}
