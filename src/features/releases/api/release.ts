/** The record of one deployment, and the rules of an application's history. Pure. */
import * as v from "valibot";
import { dictionary, type Infer } from "#lib/base/schema/index.ts";

const releaseChangeSchema = v.object({
  kind: v.string(),
  name: v.string(),
  action: v.picklist(["create", "update", "delete"]),
  /** Whether running pods are replaced. */
  restarts: v.boolean(),
  /** `from` is absent for an added field, and `to` for a removed one. Either may be `hiddenValue`. */
  fields: v.array(v.object({ path: v.string(), from: v.optional(v.string()), to: v.optional(v.string()) })),
});

export type ReleaseChange = Infer<typeof releaseChangeSchema>;

export const releaseSchema = v.object({
  number: v.pipe(v.number(), v.safeInteger(), v.minValue(1)),
  /** RFC 3339. */
  time: v.string(),
  user: v.string(),
  /** The UID of its ReleaseRequest. A release without one was recorded by its client. */
  request: v.optional(v.string()),
  /** The other users whose declarations it has kept. */
  authors: v.optional(v.array(v.string())),
  /** The versions of the stored variables and builds that its user has accepted. */
  inputs: v.optional(dictionary(v.string())),
  /** Ends in `-dirty` if the checkout had uncommitted changes. */
  commit: v.optional(v.string()),
  /** The first line of the commit message. */
  subject: v.optional(v.string()),
  /** The Git remote and the path in it, or else the machine and the directory. */
  source: v.optional(v.string()),
  /** Only a release without a request is `Applied`, if its client did not wait for the pods, or `Interrupted`. */
  status: v.picklist(["Deploying", "Succeeded", "Failed", "Canceled", "Applied", "Interrupted"]),
  /** The first line of the error. */
  message: v.optional(v.string()),
  /** The release that was running when this one began, whole and changed only by releases that failed. */
  replaces: v.optional(v.number()),
  /** For a rollback, the release that it restored. */
  rollbackTo: v.optional(v.number()),
  /** Whether that rollback has kept the variables that it found. */
  keptVariables: v.optional(v.boolean()),
  /** The workloads that kept running, although the source no longer declared them. */
  orphans: v.optional(v.array(v.string())),
  /** The workloads that were left with the version of a failed release. */
  mixed: v.optional(v.array(v.string())),
  /** The first release that had the same objects. */
  sameAs: v.optional(v.number()),
  /** The differences from what was running. */
  changes: v.array(releaseChangeSchema),
  /** The names of the immutable Secrets and ConfigMaps that a rollback to this release needs. */
  configNames: v.array(v.string()),
});

export type Release = Infer<typeof releaseSchema>;

export type ReleaseSource = Pick<Release, "commit" | "subject" | "source">;

export const defaultHistoryLimit = 10;

/** Describes a deployment without source files. These hold the history's limit, so it keeps as many releases as it finds. */
export const redeploymentOf = ({ commit, subject, source }: ReleaseSource, releaseCount: number) => ({
  commit,
  subject,
  source,
  historyLimit: Math.max(defaultHistoryLimit, releaseCount),
});

export const isCompletedRelease = ({ status }: Release): boolean => status === "Succeeded" || status === "Applied";

/** A mixed release has completed, but it includes code that was rejected. */
const isSoundRelease = (release: Release): boolean => isCompletedRelease(release) && !release.mixed;

/** Releases with the same objects have the same result. */
export const contentIdOf = ({ sameAs, number }: Release): number => sameAs ?? number;

/**
 * Returns the release that a rollback without a number restores: the last one that is sound, is not what runs now, and
 * has not been abandoned by a rollback to an earlier one. An unfinished rollback is repeated.
 *
 * @param history oldest first
 */
export function defaultRollbackTarget(history: readonly Release[]): Release | undefined {
  const latest = history.at(-1);
  const running = latest && isCompletedRelease(latest) ? contentIdOf(latest) : undefined;
  const completed = history.filter(isSoundRelease);
  const retried = running === undefined ? completed.find(({ number }) => number === latest?.rollbackTo) : undefined;
  const isAbandoned = ({ number }: Release) =>
    history.some((later) => later.number > number && (later.rollbackTo ?? Infinity) < number) ||
    (running !== undefined && latest?.rollbackTo === number);
  return retried ?? completed.findLast((each) => contentIdOf(each) !== running && !isAbandoned(each));
}

/** Returns the releases beyond `limit`. A series of failures never displaces the release that a rollback needs. */
export function expiredReleases(history: readonly Release[], limit: number): readonly Release[] {
  const needed = [
    history.findLast(({ status }) => status === "Succeeded"),
    history.findLast(isCompletedRelease),
    history.findLast(isSoundRelease),
    defaultRollbackTarget(history),
  ];
  return history.slice(0, -limit).filter((each) => !needed.includes(each));
}

export const shortCommit = (commit: string): string => commit.replace(/^(\w{7})\w*/, "$1");

export const changeCauseOf = ({ number, user, time, commit, rollbackTo }: Release): string =>
  [
    `release ${number} by ${user} at ${time}`,
    commit && `commit ${shortCommit(commit)}`,
    rollbackTo && `rollback to ${rollbackTo}`,
  ]
    .filter(Boolean)
    .join(", ");
