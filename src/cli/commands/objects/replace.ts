/** `agent replace`: overwrites objects with their manifests. */
import { isReason, type KubeObject } from "#api/index.ts";
import { locateManifest, manifestFlags, readManifests } from "../../arguments/manifests.ts";
import { fieldValidationOf } from "../../changes/apply-object.ts";
import { createFlags, createObject, withSavedConfig } from "../../changes/create-object.ts";
import { openSession, type Session } from "../../connection/session.ts";
import { tryEach, UsageError } from "../../errors.ts";
import { createResultPrinter, type ResultPrinter } from "../../output/result-printer.ts";
import { defineCommand, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";
import { deleteObjects } from "./delete.ts";

const syntax = defineCommand("replace", "overwrite objects with the content of files")
  .with(manifestFlags)
  .option("--force", "delete the objects and create them again, to change immutable fields")
  .option("--grace-period <seconds>", "with --force: time to terminate gracefully")
  .optionWithDefault("--timeout <duration>", "with --force: how long to wait for the deletion (default: 5m)", "5m")
  .with(createFlags)
  .examples("agent replace -f web.yaml", "agent replace --force -f pod.yaml");

type Options = OptionsOf<typeof syntax>;

export const replaceCommand = syntax.runs("destructive", replace);

async function replace(io: Io, options: Options): Promise<void> {
  const { force, dryRun = "none", fieldManager = "kubectl-replace" } = options;
  if (force && dryRun !== "none") throw new UsageError("--force cannot be used with --dry-run");
  if (!force && options.gracePeriod !== undefined) throw new UsageError("--grace-period needs --force");
  const manifests = await readManifests(io, options);
  if (manifests.some(({ metadata }) => !metadata.name))
    throw new UsageError("replace needs metadata.name in every manifest");

  const print = await createResultPrinter(io, options);
  const session = await openSession(io, options);
  if (force) return recreate(io, session, manifests, options, print);

  await tryEach(manifests, async (manifest) => {
    const { resource, name, object } = await locateManifest(session, manifest);
    const wanted = withSavedConfig(object, options);
    if (dryRun === "client") return print(wanted, "replaced");

    wanted.metadata.resourceVersion ||= (await session.client.get(resource, name)).metadata.resourceVersion;
    const write = { dryRun: dryRun === "server", fieldManager, fieldValidation: fieldValidationOf(options) };
    print(await session.client.update(resource, wanted, write), "replaced");
  });
}

async function recreate(
  io: Io,
  session: Session,
  manifests: readonly KubeObject[],
  options: Options,
  print: ResultPrinter,
): Promise<void> {
  const located = await Promise.all(manifests.map((manifest) => locateManifest(session, manifest)));

  // A misspelled field must not cost the old object. Other rejections, such as a taken port, may go away with it.
  await tryEach(located, async ({ resource, object }) => {
    delete object.metadata.resourceVersion;
    const write = { dryRun: true, fieldValidation: fieldValidationOf(options) };
    await session.client.create(resource, object, write).catch((error: unknown) => {
      if (!isReason(error, "AlreadyExists", "Invalid", "Forbidden", "NotFound", "Conflict")) throw error;
    });
  });

  const { gracePeriod, timeout } = options;
  await deleteObjects(io, session, located, { gracePeriod, timeout, ignoreNotFound: true });
  await tryEach(located, ({ object }) =>
    createObject(io, options, { object, command: "replace", outcome: "replaced", session, print }),
  );
}
