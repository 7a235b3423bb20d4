import { isReason } from "#api/index.ts";

/** Resolves with undefined when an object of that name exists already. That object stays as it is. */
export async function ifAbsent<T>(creation: Promise<T>): Promise<T | undefined> {
  try {
    return await creation;
  } catch (error) {
    if (isReason(error, "AlreadyExists")) return undefined;
    throw error;
  }
}
