/** What the bundles use instead of these globals, which a library must not change. `bundle.ts` redirects them here. */
import "./polyfills.js";
import { withInt64 } from "#lib/base/encoding/int64.ts";

export const stringifyJson = withInt64((...values: Parameters<typeof JSON.stringify>) => JSON.stringify(...values));
export const jsonResponse = withInt64((value: unknown, init?: ResponseInit) => Response.json(value, init));
