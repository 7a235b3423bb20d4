import { resourceReferences, undefinedIfNotFound } from "#api/client/index.ts";
import { UsageError } from "#cli/errors.ts";
import type { Plan } from "#cli/program/plan.ts";
import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { digestOf } from "#lib/base/index.ts";
import { fetchVersions, historyVersionsMax, openHistoryTarget } from "./versions.ts";

const syntax = defineCommand(
  "purge <kind/name>",
  "delete the earlier versions of an object",
  "Delete the earlier versions of an object from every server's history. A server that is down does so when it returns. " +
    "Snapshots and backups keep their copies.",
)
  .connected()
  .examples("agent history purge secret/db -n shop");

export const historyPurgeCommand = syntax.plans(planPurge);

async function planPurge(io: Io, word: string, options: OptionsOf<typeof syntax>): Promise<Plan> {
  const { session, target } = await openHistoryTarget(io, word, options);
  const { group, plural, namespaced } = target.resource;
  const object = [group, plural, namespaced && session.namespace, target.name].filter(Boolean).join("/");
  const [newest] = await fetchVersions(session, target, 1);
  return {
    interaction: "confirm",
    describe: () => ({ text: `This deletes the earlier versions of ${object} for good.\n`, data: { object } }),
    async apply(print) {
      // The history of each server acts on this name: see src/store/history/archive/archive.ts.
      const name = `history-purge.${(await digestOf("SHA-256", `/registry/${object}`)).toHex()}`;
      const metadata = { namespace: "kube-system", name };
      await undefinedIfNotFound(session.client.delete(resourceReferences.configMaps, metadata));
      await session.client.create(resourceReferences.configMaps, { metadata, data: { object } });
      const left = (await undefinedIfNotFound(fetchVersions(session, target, historyVersionsMax))) ?? [];
      if (left.some(({ revision }) => Number(revision) < Number(newest!.revision)))
        throw new UsageError(`the server has kept earlier versions of ${object}; upgrade it, and try again`);
      print({ text: `The earlier versions of ${object} are deleted.\n`, data: { object } });
    },
  };
}
