/** What a running cluster needs to use the backups of formats 1 and 2. Their repositories are never converted. */
import type { KubeObject } from "#api/index.ts";
import type { World } from "#lib/base/index.ts";
import { convertApplications } from "./steps/applications.ts";
import { backupFormatAnnotation } from "./steps/kinds.ts";
import { convertObject } from "./values.ts";

const formatOf = ({ metadata }: KubeObject): number => Number(metadata.annotations?.[backupFormatAnnotation] ?? 0);

/** Returns the objects of a namespace in `backup` in the present format. */
export function convertBackedUpObjects(
  world: Pick<World, "clock" | "random">,
  backup: KubeObject,
  objects: readonly KubeObject[],
): readonly KubeObject[] {
  const from = formatOf(backup);
  if (from === 0) return objects;
  for (const object of objects) convertObject(object, from);
  return [...objects, ...convertApplications(objects, world)];
}

/** In format 1, only the user's password opens the cluster's repository. The next backup adds the derived one. */
export const hasOnlyUserPassword = (backup: KubeObject): boolean => formatOf(backup) === 1;

/** Format 1 names this tag of a restic snapshot `place`. */
export const convertSnapshotTag = (tag: string): string => tag.replace(/^place=/, "location=");
