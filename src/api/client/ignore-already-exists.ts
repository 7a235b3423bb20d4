import { isReason } from "#api/index.ts";

/** Returns undefined if an object with that name already exists. The existing object is left unchanged. */
export async function ignoreAlreadyExists<T>(creation: Promise<T>): Promise<T | undefined> {
  try {
    return await creation;
  } catch (error) {
    if (isReason(error, "AlreadyExists")) return undefined;
    throw error;
  }
}
