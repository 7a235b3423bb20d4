import { hostname } from "node:os";
import { type ConnectionOptions, openSession, type Session } from "#cli/connection/index.ts";
import { type Io, withProgress } from "#cli/index.ts";
import { acquireDeploymentLock, type ReleaseContext } from "../api/index.ts";

/** Takes the application's deployment lock, and returns a session that works only while it holds the lock. */
export async function lockSession(
  io: Io,
  options: ConnectionOptions,
  session: Session,
  context: ReleaseContext,
): Promise<Session & AsyncDisposable> {
  const lock = await withProgress(io, "waiting for another deployment", () =>
    acquireDeploymentLock(context, hostname()),
  );
  return {
    ...session,
    client: lock.client,
    async [Symbol.asyncDispose]() {
      // Ctrl-C aborts the requests of the first session.
      const { client } = io.signal.aborted
        ? await openSession({ ...io, signal: AbortSignal.timeout(5000) }, options)
        : session;
      await lock.release(client);
    },
  };
}
