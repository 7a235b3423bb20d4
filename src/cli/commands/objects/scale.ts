import { isReason } from "#api/index.ts";
import { selectObjects, singularObjectName } from "../../arguments/targets.ts";
import { parseIntegerFlag } from "../../arguments/whole-number.ts";
import { resourceName } from "../../connection/discovery.ts";
import { openSession } from "../../connection/session.ts";
import { throwIfAnyErrors, UsageError } from "../../errors.ts";
import { defineCommand, type OptionsOf } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";

const syntax = defineCommand("scale [resource...]", "set the number of replicas")
  .option("--replicas <number>", "desired number of replicas")
  .option("--current-replicas <number>", "only scale if this is the current number of replicas")
  .option("-l, --selector <selector>", "select objects by label")
  .option("--all", "select all objects of the kind in the namespace")
  .connected()
  .examples("agent scale deploy/web --replicas 3", "agent scale deployments web api --replicas 0");

type Options = OptionsOf<typeof syntax, "selector" | "all">;

export const scaleCommand = syntax.runs(scale);

async function scale(io: Io, words: readonly string[], options: Options): Promise<void> {
  if (options.replicas === undefined) throw new UsageError("add the number of replicas: --replicas 3");
  const replicas = parseIntegerFlag("--replicas", options.replicas);
  const expected = options.currentReplicas && parseIntegerFlag("--current-replicas", options.currentReplicas);
  const session = await openSession(io, options);
  const errors: unknown[] = [];
  for (const object of await selectObjects(session, words, options)) {
    const { resource, name } = object;
    try {
      if (expected !== undefined) {
        const { spec } = (await session.client.get(resource, name)) as { spec?: { replicas?: number } };
        const found = spec?.replicas ?? 1;
        if (found !== expected) {
          throw new UsageError(
            `${singularObjectName(object)} has ${found} replicas, not ${expected} as in --current-replicas`,
          );
        }
      }
      const patch = { spec: { replicas } };
      await session.client.patch(resource, name, patch, { type: "merge", subresource: "scale" });
      io.out(`${singularObjectName(object)} scaled\n`);
    } catch (error) {
      // The error details include a name if the object is missing, but not if the subresource is missing.
      const noScale = isReason(error, "NotFound") && error.status.details?.name === undefined;
      errors.push(noScale ? new UsageError(`${resourceName(resource)} have no replicas; specify a workload`) : error);
    }
  }
  throwIfAnyErrors(errors);
}
