/** What a running cluster needs to use the backups of formats 1 and 2. Their repositories are never converted. */
import * as v from "valibot";
import type { KubeObject } from "#api/index.ts";
import { linesOf, type World } from "#lib/base/index.ts";
import { tryDecodeJson } from "#lib/base/schema/index.ts";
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

const secretSchema = v.object({ data: v.object({ password: v.string() }) });
const lineLengthMax = 8 * 2 ** 20;

/**
 * Proves that the cluster wrote such a repository. A node could offer its own in its place, but it cannot put the user's
 * password into the exported objects. `password` is in base64. A damaged export proves nothing.
 */
export async function holdsPassword(objects: AsyncIterable<Uint8Array>, password: string): Promise<boolean> {
  const textOf = (base64: string): string => Buffer.from(base64, "base64").toString("latin1").trim();
  try {
    for await (const line of linesOf(objects, lineLengthMax)) {
      const found = line.includes('"password"') ? tryDecodeJson(secretSchema, line)?.data.password : undefined;
      if (found !== undefined && textOf(found) === textOf(password)) return true;
    }
  } catch {
    return false;
  }
  return false;
}

/** Format 1 names this tag of a restic snapshot `place`. */
export const convertSnapshotTag = (tag: string): string => tag.replace(/^place=/, "location=");
