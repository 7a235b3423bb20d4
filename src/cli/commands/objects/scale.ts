import { isReason } from "#api/index.ts";
import type { Scale } from "#api/types/autoscaling.v1.ts";
import { manifestFlags } from "../../arguments/manifests.ts";
import { selectObjects, singularObjectName } from "../../arguments/targets.ts";
import { parseIntegerFlag } from "../../arguments/whole-number.ts";
import { readObject } from "../../changes/change-objects.ts";
import { resourceName } from "../../connection/discovery.ts";
import { openSession } from "../../connection/session.ts";
import { tryEach, UsageError } from "../../errors.ts";
import { dryRunNote } from "../../output/format.ts";
import { defineCommand, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";

const syntax = defineCommand("scale [resource...]", "set the number of replicas")
  .option("--replicas <number>", "desired number of replicas")
  .option("--current-replicas <number>", "only scale if this is the current number of replicas")
  .option("-l, --selector <selector>", "select objects by label")
  .option("--all", "select all objects of the kind in the namespace")
  .with(manifestFlags)
  .dryRuns()
  .outputs("name")
  .kubectlConnected()
  .examples("agent scale deploy/web --replicas 3", "agent scale deployments web api --replicas 0");

type Options = OptionsOf<typeof syntax, "selector" | "all">;

export const scaleCommand = syntax.runs("destructive", scale);

async function scale(io: Io, words: readonly string[], options: Options): Promise<void> {
  if (options.replicas === undefined) throw new UsageError("add the number of replicas: --replicas 3");
  const replicas = parseIntegerFlag("--replicas", options.replicas);
  const expected = options.currentReplicas && parseIntegerFlag("--current-replicas", options.currentReplicas);
  const session = await openSession(io, options);
  const objects = await selectObjects(io, session, words, options);
  if (objects.length === 0) throw new UsageError("no objects match; check the namespace and the selector");

  const { dryRun, output } = options;
  await tryEach(objects, async (object) => {
    const { resource, name } = object;
    try {
      // Only a precondition needs permission to read the subresource.
      const { metadata, spec }: Scale = await readObject(session, object, expected === undefined ? undefined : "scale");
      const found = spec?.replicas ?? 0;
      if (expected !== undefined && found !== expected)
        throw new UsageError(
          `${singularObjectName(object)} has ${found} replicas, not ${expected} as in --current-replicas`,
        );

      const precondition = expected === undefined ? {} : { metadata: { resourceVersion: metadata.resourceVersion } };
      const write = {
        type: "merge",
        subresource: "scale",
        fieldManager: "kubectl",
        dryRun: dryRun === "server",
      } as const;
      if (dryRun !== "client")
        await session.client.patch(resource, name, { ...precondition, spec: { replicas } }, write);
      io.out(`${singularObjectName(object)}${output === "name" ? "" : ` scaled${dryRunNote(dryRun)}`}\n`);
    } catch (error) {
      // The error details include a name if the object is missing, but not if the subresource is missing.
      const noScale = isReason(error, "NotFound") && error.status.details?.name === undefined;
      throw noScale ? new UsageError(`${resourceName(resource)} have no replicas; specify a workload`) : error;
    }
  });
}
