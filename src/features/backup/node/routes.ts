/**
 * The kubelet's backup endpoints: backup and restore jobs from the leader, and restic's access to hosted repositories.
 */
import { Hono } from "hono";
import { type Clock, streamFromChunks, raceTimeout } from "#lib/base/index.ts";
import { type PeerRouteEnv, RequestError, type RequireAccess } from "#node/kubelet/public.ts";
import type {
  HostPathRestoreJob,
  BackupJobReport,
  PathQuery,
  RepositoryGrant,
  VolumeRestoreJob,
  VolumeBackupJob,
} from "../api/backups.ts";
import type { ServeRepository } from "../restic/index.ts";
import type { HostPathRestores } from "./host-path-restores.ts";
import type { HostedRepositories } from "./hosted-repositories.ts";
import { type BackupJobControl, backupJobFailureOf, type VolumeBackups } from "./volume-backups.ts";

export interface NodeBackups {
  readonly volumes: VolumeBackups;
  readonly hostPaths: HostPathRestores;
  readonly kept: HostedRepositories;
  readonly serve: ServeRepository;
  /** Rejects if a backup directory is on a mount that hangs. Serving it would block the whole kubelet. */
  readonly probe: (directory: string | undefined) => Promise<unknown>;
}

const repositoryPath = "/backups/repository/";
const reportMs = 2_000;

export function backupRoutes(
  clock: Clock,
  { volumes, hostPaths, kept, serve, probe }: NodeBackups,
  needs: RequireAccess,
): Hono<PeerRouteEnv> {
  const routes = new Hono<PeerRouteEnv>();
  routes.post("/backups/save", needs(["proxy"]), async (c) => {
    const job = await c.req.json<VolumeBackupJob>();
    return answerJob(clock, c.req.raw.signal, (control) => volumes.save(job, control));
  });
  routes.post("/backups/restore", needs(["proxy"]), async (c) => {
    const job = await c.req.json<VolumeRestoreJob>();
    return answerJob(clock, c.req.raw.signal, (control) => volumes.restore(job, control).then(() => true));
  });
  routes.post("/backups/inspect", needs(["proxy"]), async (c) => {
    const query = await c.req.json<PathQuery>();
    return answerJob(clock, c.req.raw.signal, ({ signal }) => hostPaths.inspect(query, signal));
  });
  routes.post("/backups/restore-host-path", needs(["proxy"]), async (c) => {
    const job = await c.req.json<HostPathRestoreJob>();
    return answerJob(clock, c.req.raw.signal, ({ signal }) => hostPaths.restore(job, signal));
  });
  routes.post("/backups/grant", needs(["proxy"]), async (c) => {
    const grant = await c.req.json<RepositoryGrant>();
    await probe(grant.directory);
    kept.grant(grant);
    return new Response("ok");
  });
  routes.post("/backups/listing", needs(["proxy"]), async ({ req }) => {
    const location = await req.json<RepositoryGrant>();
    await probe(location.directory);
    const listing = await kept.list(location);
    return new Response(`${JSON.stringify(listing)}\n`);
  });
  // The token is sent as the basic auth password. Decision 0099 explains why restic gets no client certificate.
  routes.all(`${repositoryPath}*`, async ({ req: { raw: request, path } }) => {
    const [, credentials = ""] = /^Basic ([\w+/]+=*)$/.exec(request.headers.get("Authorization") ?? "") ?? [];
    const repository = kept.find(tokenOf(credentials));
    if (repository === undefined) throw new RequestError(401, "Unauthorized");
    return serve(request, path.slice(repositoryPath.length), repository);
  });
  return routes;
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
