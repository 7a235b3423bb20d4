/** Reads earlier versions of an object from the history that the server keeps. */
import { type NamedResourceTarget, parseResourceTargets, targetApiPath } from "#cli/arguments/targets.ts";
import { type ConnectionOptions, openSession, type Session } from "#cli/connection/session.ts";
import { UsageError } from "#cli/errors.ts";
import type { ObjectVersion } from "#cli/history/fields.ts";
import type { Io } from "#cli/terminal/io.ts";
import { readJson } from "#lib/base/index.ts";

/** The server's limit per request. */
export const historyVersionsMax = 1000;

export async function openHistoryTarget(
  io: Io,
  word: string,
  options: ConnectionOptions,
): Promise<{ readonly session: Session; readonly target: NamedResourceTarget }> {
  const session = await openSession(io, options);
  const [target, ...others] = await parseResourceTargets(session, [word]);
  if (target?.name === undefined || others.length > 0) throw new UsageError("specify one object, such as deploy/web");
  return { session, target: { ...target, name: target.name } };
}

export async function fetchVersions(
  session: Session,
  target: NamedResourceTarget,
  limit: number,
): Promise<readonly ObjectVersion[]> {
  const path = targetApiPath(
    session,
    target,
    {},
    { history: "true", limit: String(Math.min(limit, historyVersionsMax)) },
  );
  const { items } = (await readJson(await session.client.raw(path))) as { readonly items: readonly ObjectVersion[] };
  return items;
}

/** Removes fractions of a second: `2026-01-02T03:04:05Z`. */
export const formatShortTime = (time: string): string => time.replace(/\.\d+/, "");
