/** The formats in which a server sends keys and certificates to a node that joins, or that becomes a server. */
import { formats } from "#lib/base/index.ts";
import { PackedFormat } from "#lib/pack/index.ts";
import type { JoinAnswer, Promotion } from "#store/cluster/index.ts";

export const joinAnswerFormat = new PackedFormat<JoinAnswer>("answer to a join request", formats.joinAnswer.writes);
export const promotionFormat = new PackedFormat<Promotion>("answer to a new server", formats.joinAnswer.writes);
