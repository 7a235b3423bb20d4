/** Fills a cluster with an old binary's own commands, and saves a snapshot and backups of it. */
import { copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Backup } from "#features/backup/api/index.ts";
import type { OldCommit } from "#scripts/released-commits.ts";
import { writeBusyboxImages } from "../compose/images.ts";
import { testDirectory } from "../support/test-directory.ts";
import * as applications from "./features/applications.ts";
import * as credentials from "./features/credentials.ts";
import { type Feature, type Source, sources } from "./features/feature.ts";
import * as histories from "./features/histories.ts";
import * as images from "./features/images.ts";
import { objects } from "./features/objects.ts";
import * as settings from "./features/settings.ts";
import * as volumes from "./features/volumes.ts";
import { isSince, paths, requireOldBinary, type Site, tinyImage, until } from "./site.ts";

/** `objects` is checked first, because the other checks create objects. */
const features: readonly Feature[] = [
  objects,
  credentials.secrets,
  credentials.serviceAccountTokens,
  credentials.kubeconfigs,
  credentials.users,
  credentials.joinTokens,
  settings.customResources,
  settings.nodePools,
  settings.alertReceivers,
  settings.rolloutSettings,
  settings.renamedSettings,
  images.loadedImages,
  images.pushedImages,
  volumes.idleVolumes,
  volumes.volumeSnapshots,
  volumes.excludedVolumes,
  volumes.includedHostPaths,
  volumes.postgres,
  applications.deployments,
  applications.publicHosts,
  applications.composeProjects,
  applications.storedVariables,
  histories.objectHistory,
  histories.metricsHistory,
  histories.logArchive,
  histories.timeline,
];

/** Returns the features that `old` has and that `source` contains. */
export const featuresOf = (old: OldCommit, source: Source = "data directory"): readonly Feature[] =>
  features.filter(({ since, storedIn }) => isSince(old, since) && sources.indexOf(storedIn) <= sources.indexOf(source));

export interface Recording {
  /** The result of each feature's `create`, by the feature's name. */
  readonly features: Readonly<Record<string, unknown>>;
  /** The names of the backups. The first one is in `paths.backups`, and the second one on other nodes. */
  readonly backups: readonly string[];
}

export interface FillOptions {
  readonly servers?: number;
  readonly workers?: number;
  /** Omits the large features. */
  readonly isSmall?: boolean;
  readonly binary?: string;
}

/** Starts the nodes, and leaves them running. */
export async function fill(site: Site, options: FillOptions = {}): Promise<Recording> {
  const { servers = 1, workers = 0, isSmall = false, binary = requireOldBinary(site.old) } = options;
  await site.add(binary).start();
  for (let index = 1; index < servers + workers; index++) {
    const token = await site.agent(`token create --role ${index < servers ? "server" : "worker"}`);
    await site.add(binary).join(site.address, token.trim());
  }
  await site.agent("wait --for=condition=Ready --timeout=120s node", ...site.nodes.map((_, index) => `m${index + 1}`));
  await site.onNode("image load", await images.writeTinyImage(tinyImage));
  if (!isSmall) await site.onNode("image load", await writeBusyboxImages(testDirectory()));

  const recorded: Record<string, unknown> = {};
  const create = async (feature: Feature) => {
    recorded[feature.name] = (await feature.create(site)) ?? null;
  };
  const selected = featuresOf(site.old).filter((each) => each !== objects && !(isSmall && each.isLarge));
  await Promise.all(selected.map(create));
  await create(objects);
  return { features: recorded, backups: await save(site) };
}

/** Returns the names of the backups. */
async function save(site: Site): Promise<readonly string[]> {
  await site.onNode("snapshot save", paths.snapshot);
  copyFileSync(join(site.first.dataDirectory, "encryption.keys"), paths.keys);
  if (!isSince(site.old, "3dbbe6f3")) return [];

  const names: string[] = [];
  const addName = async () => {
    const isNew = ({ metadata, status }: Backup) => status?.phase === "Completed" && !names.includes(metadata.name);
    const backup = await until("the backup is complete", async () =>
      (await site.list<Backup>("backups.kubun.dev")).find(isNew),
    );
    await site.agent("backup verify", backup.metadata.name);
    names.push(backup.metadata.name);
  };
  writeFileSync(paths.password, "correct horse");
  // A schedule makes its first backup at once, and this one makes the second only on a leap day.
  await site.agent(
    `backup schedule --to ${paths.backups} --password-file ${paths.password} --keep-last 9`,
    "0 3 29 2 *",
  );
  await addName();
  if (site.nodes.length > 1) {
    await site.agent(`backup create --to nodes --password-file ${paths.password}`);
    await addName();
  }
  return names;
}
