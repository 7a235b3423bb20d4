/** Arguments and messages that `agent undelete` and `agent erase` share. */
import type { Client } from "#api/client/index.ts";
import { isReason, parseLocation } from "#api/index.ts";
import { localTimestampOf } from "#api/problems/index.ts";
import { parseClaimName } from "#cli/commands/index.ts";
import { awaitResult } from "#cli/connection/index.ts";
import { type Io, UsageError } from "#cli/index.ts";
import type { FormerClaim } from "../../api/former-claims.ts";
import type { UndeleteContext } from "../../api/undelete/context.ts";
import type { Target } from "../../api/undelete/deletions.ts";

export function parseTarget(words: readonly string[], usualNamespace: string): Target {
  const [, kind = "", name = ""] = /^([a-z]+)[ /](\S+)$/.exec(words.join(" ")) ?? [];
  if (/^(ns|namespaces?)$/.test(kind)) return { namespace: name, claim: undefined };
  if (!/^(pvc|persistentvolumeclaims?)$/.test(kind))
    throw new UsageError(
      'specify "pvc NAME" or "namespace NAME"; "agent history" has the former versions of other objects',
    );
  const { namespace, name: claim } = parseClaimName(name, usualNamespace);
  return { namespace, claim };
}

export const undeleteContextOf = (io: Io, client: Client): UndeleteContext => ({
  client,
  world: io,
  signal: io.signal,
  awaitResult: (awaited) => awaitResult(io, awaited),
});

export function explainUnreadable(error: unknown): never {
  if (isReason(error, "NotFound")) throw new UsageError("this cluster does not keep what is deleted; upgrade it");
  if (isReason(error, "Forbidden"))
    throw new UsageError("only a cluster administrator can see, undo and erase deletions");
  throw error;
}

export const shortIdOf = (id: string): string => id.slice(0, 8);

export const formatMinute = (time: string): string => localTimestampOf(Date.parse(time)).slice(0, 16);

/** Completes the sentence "its files …". */
export function describeFiles({ files, location = "", record }: FormerClaim): string {
  const { nodeName } = parseLocation(location);
  const freed = record?.status?.freed?.find(({ directory }) => directory === location);
  return {
    Kept: "are kept",
    NodeDown: `are on the node ${nodeName}, which is not ready`,
    AwaitsStandby: `are lost or damaged on the node ${nodeName}, and their standby cannot take over yet`,
    NodeRemoved: `were on the node ${nodeName}, which has left the cluster`,
    Gone: `are no longer on the node ${nodeName}${freed ? ` (since ${formatMinute(freed.time)})` : ""}, which frees deleted files when it needs the room`,
    Erasing: "have expired or were erased",
  }[files];
}
