import { resticMissing } from "../restic/index.ts";

/** `error` is an entry in a Backup's `status.errors`, which have no codes. */
export const isResticMissing = (error: string): boolean => error.includes(resticMissing);
