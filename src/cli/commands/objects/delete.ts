/** `agent delete`: deletes objects, prints them as kubectl does, and waits until they are gone. */
import { isReason, type KubeObject } from "#api/index.ts";
import { parseDuration } from "../../arguments/duration.ts";
import { manifestFlags } from "../../arguments/manifests.ts";
import { selectObjects, type SelectedObject, pluralObjectName, singularObjectName } from "../../arguments/targets.ts";
import { parseIntegerFlag } from "../../arguments/whole-number.ts";
import { singularName } from "../../connection/discovery.ts";
import { watchObjectState, withOptionalTimeout } from "../../connection/follow.ts";
import { openSession, type Session } from "../../connection/session.ts";
import { throwIfAnyErrors, TimeoutError, UsageError } from "../../errors.ts";
import { dryRunNote } from "../../output/format.ts";
import { defineCommand, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";
import { printWarning, withProgress } from "../../terminal/progress.ts";
import { describeUndo } from "./undo-hint.ts";

const syntax = defineCommand("delete [resource...]", "delete objects, and wait until they are gone")
  .with(manifestFlags)
  .option("-l, --selector <selector>", "select objects by label")
  .option("--field-selector <selector>", "select objects by field")
  .option("--all", "select all objects of the kind in the namespace")
  .option("-A, --all-namespaces", "in all namespaces, with --all or a selector")
  .choice(
    "--cascade [mode]",
    "what happens to dependents: background, foreground or orphan",
    ["background", "foreground", "orphan", "true", "false"],
    "background",
  )
  .dryRuns()
  .option("--grace-period <seconds>", "time to terminate gracefully (default: the object's own setting)")
  .option("--now", "use a grace period of one second")
  .option("--force", "delete immediately, without a grace period")
  .option("--ignore-not-found", "succeed when there is nothing to delete")
  .option("--no-wait", "do not wait until the objects are gone")
  .option("--timeout <duration>", "how long to wait before giving up, such as 1m")
  .outputs("name")
  .kubectlConnected()
  .examples("agent delete pod web-1", "agent delete -f examples/web.yaml", "agent delete pods -l app=web --now");

type Options = Partial<
  OptionsOf<typeof syntax, "selector" | "fieldSelector" | "all" | "allNamespaces" | "recursive">
> & {
  /** Receives each response, which is the object or a Status. */
  readonly onDeleted?: (answer: KubeObject) => void;
};

export const deleteCommand = syntax.runs("destructive", async (io, words, options) => {
  const session = await openSession(io, options);
  // The rest of a file must remain deletable after its CRDs are gone.
  const errors: unknown[] = [];
  const selected = await selectObjects(io, session, words, {
    ...options,
    onBadManifest: (error) => errors.push(error),
  });
  const chosen = selected.filter(({ resource }) => resource.verbs.includes("delete"));
  if (graceOf(options) === 0 && options.dryRun !== "client")
    printWarning(
      io,
      "Immediate deletion does not wait until the containers have terminated. They may continue to run.",
    );
  if (session.isNamespaceExplicit && chosen.some(({ resource }) => !resource.namespaced))
    printWarning(io, "deleting cluster-scoped resources, not scoped to the provided namespace");

  if (chosen.length === 0 && errors.length === 0) io.out("No resources found\n");
  const deleted: KubeObject[] = [];
  const onDeleted = (answer: KubeObject) => deleted.push(answer);
  await deleteObjects(io, session, chosen, { ...options, onDeleted }).catch((error: unknown) => errors.push(error));
  if ((options.dryRun ?? "none") === "none") io.error(await describeUndo(session.client, deleted, io.clock.now()));
  throwIfAnyErrors(errors);
});

const propagation = {
  background: "Background",
  foreground: "Foreground",
  orphan: "Orphan",
  true: "Background",
  false: "Orphan",
} as const;

interface DeletedObject extends SelectedObject {
  /** Distinguishes the object from a replacement with the same name. */
  readonly uid: string;
}

/** Continues past objects that fail, and reports all errors at the end. */
export async function deleteObjects(
  io: Io,
  session: Session,
  chosen: readonly SelectedObject[],
  options: Options,
): Promise<void> {
  const graceSeconds = graceOf(options);
  const timeoutMs = options.timeout === undefined ? 0 : parseDuration(options.timeout);
  const waiting: DeletedObject[] = [];
  const errors: unknown[] = [];
  for (const object of chosen) {
    try {
      const uid = await deleteOne(session, object, options, graceSeconds);
      io.out(options.output === "name" ? `${singularObjectName(object)}\n` : outcomeLine(object, options));
      if (uid !== undefined) waiting.push({ ...object, uid });
    } catch (error) {
      const ignored =
        (options.ignoreNotFound || options.all || options.selector || options.fieldSelector) &&
        isReason(error, "NotFound");
      if (!ignored) errors.push(error);
    }
  }
  if (options.wait !== false && (options.dryRun ?? "none") === "none") {
    const signal = withOptionalTimeout(io.signal, timeoutMs > 0 ? timeoutMs : undefined);
    const results = await waitUntilGone(io, session, waiting, signal);
    errors.push(...results.flatMap((result) => (result.status === "rejected" ? [result.reason as unknown] : [])));
  }
  throwIfAnyErrors(errors);
}

/** Returns the UID of the deleted object, or undefined for a client-side dry run. */
async function deleteOne(
  session: Session,
  { resource, name }: SelectedObject,
  options: Options,
  graceSeconds: number | undefined,
): Promise<string | undefined> {
  if (options.dryRun === "client") {
    await session.client.get(resource, name);
    return undefined;
  }
  const answer = (await session.client.delete(resource, name, {
    propagationPolicy: propagation[options.cascade ?? "background"],
    dryRun: options.dryRun === "server",
    ...(graceSeconds === undefined ? {} : { gracePeriodSeconds: graceSeconds }),
  })) as KubeObject & { readonly details?: { readonly uid?: string } };
  options.onDeleted?.(answer);
  return answer.metadata?.uid ?? answer.details?.uid ?? "";
}

function outcomeLine({ resource, name }: SelectedObject, options: Options): string {
  const verb = graceOf(options) === 0 ? "force deleted" : "deleted";
  const where = name.namespace ? ` from ${name.namespace} namespace` : "";
  return `${singularName(resource)} ${JSON.stringify(name.name)} ${verb}${where}${dryRunNote(options.dryRun)}\n`;
}

async function waitUntilGone(
  io: Io,
  session: Session,
  waiting: readonly DeletedObject[],
  signal: AbortSignal,
): Promise<readonly PromiseSettledResult<void>[]> {
  let left = waiting.length;
  const words = () => (left === 1 ? "waiting until the object is gone" : `waiting until ${left} objects are gone`);
  return withProgress(io, words(), ({ update }) =>
    Promise.allSettled(
      waiting.map(async (each) => {
        await goneOf(session, each, signal);
        left -= 1;
        update(words());
      }),
    ),
  );
}

async function goneOf(session: Session, each: DeletedObject, signal: AbortSignal): Promise<void> {
  for await (const object of watchObjectState(session, each.resource, each.name, signal)) {
    if (!object || (each.uid !== "" && object.metadata.uid !== each.uid)) return;
  }
  throw new TimeoutError(pluralObjectName(each));
}

function graceOf(options: Options): number | undefined {
  if (options.now && options.gracePeriod !== undefined) throw new UsageError("specify either --now or --grace-period");
  if (options.now) return 1;
  if (options.gracePeriod === undefined) return options.force ? 0 : undefined;
  const seconds = parseIntegerFlag("--grace-period", options.gracePeriod, { min: -1 });
  // As in kubectl, only --force skips the wait for the containers.
  if (seconds === 0 && !options.force) return 1;
  return seconds === -1 ? undefined : seconds;
}
