/** In the library, these take the place of the functions that write JSON. */
import { withInt64 } from "#lib/base/int64.ts";

export const stringifyJson = withInt64((...values: Parameters<typeof JSON.stringify>) => JSON.stringify(...values));
export const jsonResponse = withInt64((value: unknown, init?: ResponseInit) => Response.json(value, init));
