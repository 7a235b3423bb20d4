/** Wire formats for the keys and certificates that a server sends to a joining or promoted node. */
import { formatVersions } from "#lib/base/index.ts";
import { PackedFormat } from "#lib/pack/index.ts";
import { type JoinResponse, joinResponseSchema, type Promotion, promotionSchema } from "#store/cluster/index.ts";

export const joinResponseFormat = new PackedFormat<JoinResponse>(
  "answer to a join request",
  formatVersions.joinResponse,
  joinResponseSchema,
);
export const promotionFormat = new PackedFormat<Promotion>(
  "answer to a new server",
  formatVersions.joinResponse,
  promotionSchema,
);
