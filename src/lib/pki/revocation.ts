import * as v from "valibot";
import type { Infer } from "#lib/base/schema/index.ts";

export const revocationSchema = v.object({
  digest: v.string(),
  /** When the revoked certificate expires. The entry is kept at least this long. */
  notAfterMs: v.number(),
  /** Set if a whole user was revoked, and not one certificate. */
  user: v.optional(v.object({ name: v.string(), revokedMs: v.number() })),
});
export type Revocation = Infer<typeof revocationSchema>;
