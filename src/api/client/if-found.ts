import { isReason, type KubeObject } from "#api/index.ts";
import type { Client } from "./types.ts";
import type { ResourceReference } from "./types.ts";

/** Returns undefined if the object does not exist. */
export async function undefinedIfNotFound<T>(request: Promise<T>): Promise<T | undefined> {
  try {
    return await request;
  } catch (error) {
    if (isReason(error, "NotFound")) return undefined;
    throw error;
  }
}

/** Returns no objects if the cluster does not serve the kind. An informer would wait for it forever. */
export async function listIfServed<T extends KubeObject>(
  client: Client,
  resource: ResourceReference<T>,
): Promise<readonly T[]> {
  return (await undefinedIfNotFound(client.list(resource)))?.items ?? [];
}
