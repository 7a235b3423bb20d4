import { type Client, resourceReferences, undefinedIfNotFound } from "#api/client/index.ts";
import {
  deletedClaims,
  deletedNamespaces,
  isNodeReady,
  keyOf,
  localVolumeAnnotations,
  parseLocation,
} from "#api/index.ts";
import { awaitResult, openSession } from "#cli/connection/index.ts";
import { defineCommand, type Io, type OptionsOf, type Plan, UsageError } from "#cli/index.ts";
import type { FormerClaim } from "../../api/former-claims.ts";
import { isClaimOf, matchesId, readSettledDeletions } from "../../api/undelete/deletions.ts";
import { explainUnreadable, parseTarget, undeleteContextOf } from "./deletions.ts";

const syntax = defineCommand(
  "erase <resource...>",
  "erase what is kept of a deleted claim or namespace",
  "Erase the files of a deleted claim, or the objects, files and images of a deleted namespace, without waiting " +
    "until they expire. Backups and the object history keep their copies.",
)
  .option("--id <id>", "the deletion to erase, as agent undelete lists it (default: all of that name)")
  .connected()
  .examples("agent erase pvc data-db-0 -n shop", "agent erase namespace shop");

export const eraseCommand = syntax.plans(planErase);

async function planErase(io: Io, words: readonly string[], options: OptionsOf<typeof syntax>): Promise<Plan> {
  const { client, namespace: usualNamespace } = await openSession(io, options);
  const target = parseTarget(words, usualNamespace);
  const deletions = await readSettledDeletions(undeleteContextOf(io, client), target).catch(explainUnreadable);
  const { claimRecords, namespaces: saved, liveNamespaces } = deletions;
  const isNamespace = target.claim === undefined;
  const liveUid = liveNamespaces.get(target.namespace)?.metadata.uid;
  const namespaces = saved.filter(
    ({ metadata, spec }) => isNamespace && spec.namespace === target.namespace && matchesId(metadata.name, options.id),
  );
  const waiting = deletions.claims.filter(({ files }) => files === "AwaitsStandby");
  const claims = [
    ...claimRecords.map(({ metadata, spec }) => ({ ...spec, id: metadata.name })),
    ...waiting.map((each) => ({ ...each, directories: [each.location!] })),
  ].filter(({ id, claim, namespaceUid = "" }) => {
    const isChosen = matchesId(isNamespace ? namespaceUid : id, options.id);
    return isClaimOf({ claim }, target) && isChosen && !(isNamespace && namespaceUid === liveUid);
  });
  const what = isNamespace ? `namespace ${target.namespace}` : `claim ${target.claim} in ${target.namespace}`;
  if (namespaces.length + claims.length === 0) {
    throw new UsageError(
      `nothing of a deleted ${what} waits to be erased; "agent undelete" lists what does. A volume with the policy Retain stays until you delete it`,
    );
  }

  const data = {
    namespaces: namespaces.map(({ metadata }) => metadata.name),
    directories: claims.flatMap(({ directories }) => directories),
  };
  const lines = [
    ...(namespaces.length > 0 ? ["its saved objects and its own images"] : []),
    ...claims.map(({ claim, directories }) => `the files of ${keyOf(claim)} in ${directories.join(", ")}`),
  ];
  const text = `This permanently erases what is kept of the deleted ${what}:\n${lines.map((each) => `  ${each}\n`).join("")}`;
  return {
    interaction: "confirm",
    describe: () => ({ text, data }),
    async apply(print) {
      const ids = new Set(claims.map(({ id }) => id));
      for (const each of waiting.filter(({ id }) => ids.has(id))) await giveUpStandbyCopy(io, client, each);
      for (const name of ids) await undefinedIfNotFound(client.delete(deletedClaims, { name }));
      for (const { metadata } of namespaces)
        await undefinedIfNotFound(client.delete(deletedNamespaces, { name: metadata.name }));
      const pendingNodes = await awaitErasure(io, client, ids);
      const outcome =
        pendingNodes.length > 0
          ? `, except for its files on ${pendingNodes.join(", ")}, which are erased when the node is ready again`
          : "";
      print({ text: `the deleted ${what} is erased${outcome}\n`, data: { ...data, pendingNodes } });
      return pendingNodes.length > 0 ? 1 : 0;
    },
  };
}

/** Resolves once a DeletedClaim has replaced the volume. */
async function giveUpStandbyCopy(io: Io, client: Client, { id: uid, volume }: FormerClaim): Promise<void> {
  const { persistentVolumes } = resourceReferences;
  const { name } = volume.metadata;
  const patch = { metadata: { uid, annotations: { [localVolumeAnnotations.noStandbyCopy]: "true" } } };
  await undefinedIfNotFound(client.patch(persistentVolumes, { name }, patch, { type: "merge" }));
  await awaitResult(io, {
    activity: "releasing the volume",
    read: () => undefinedIfNotFound(client.get(persistentVolumes, { name })),
    pendingOf: (latest) => latest && `the volume ${name} is being released`,
    stallMsMax: 2 * 60_000,
    advice: "Run this command again.",
  });
}

/** Returns the nodes that are down, and still have files. */
async function awaitErasure(io: Io, client: Client, ids: ReadonlySet<string>): Promise<readonly string[]> {
  async function read() {
    const { items: nodes } = await client.list(resourceReferences.nodes, {});
    const down = new Set(nodes.filter((node) => !isNodeReady(node)).map(({ metadata }) => metadata.name));
    const { items } = await client.list(deletedClaims, {});
    return items
      .filter(({ metadata }) => ids.has(metadata.name))
      .map(({ spec, status }) => ({
        step: `erasing ${spec.directories.join(", ")}${status?.error ? `: ${status.error}` : ""}`,
        downNodes: spec.directories.map((each) => parseLocation(each).nodeName).filter((name) => down.has(name)),
      }));
  }
  const left = await awaitResult(io, {
    activity: "waiting for the nodes",
    read,
    pendingOf: (records) => records.find(({ downNodes }) => downNodes.length === 0)?.step,
    stallMsMax: 10 * 60_000,
    advice: 'The cluster keeps trying, and "agent status" reports a failure.',
  });
  return [...new Set(left.flatMap(({ downNodes }) => downNodes))];
}
