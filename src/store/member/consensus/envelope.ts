/**
 * The payload of a log entry: either a bare proposal, or a proposal prefixed with its origin for deduplication. A bare
 * proposal needs no origin, because it is appended exactly once, by the member that made it. The first byte tells the
 * two forms apart: a bare proposal starts with its command type, which is less than `sealed`.
 */
import { ByteReader, ByteWriter } from "../bytes.ts";
import type { ProposalOrigin } from "./sessions.ts";

const sealed = 0x10;

const scratch = new ByteWriter(64);

export function encodeProposalEnvelope(origin: ProposalOrigin, data: Uint8Array): Uint8Array {
  scratch.clear();
  scratch.byte(sealed);
  scratch.integer(origin.member);
  scratch.integer(origin.run);
  scratch.integer(origin.sequence);
  scratch.integer(origin.floor);
  scratch.bytes(data);
  return scratch.take();
}

/** Maximum bytes that an origin adds. */
export const envelopeOverheadBytes = 64;

export function decodeProposalEnvelope(bytes: Uint8Array): {
  readonly origin: ProposalOrigin | undefined;
  readonly data: Uint8Array;
} {
  if (bytes[0] !== sealed) return { origin: undefined, data: bytes };
  const reader = new ByteReader(bytes);
  reader.byte();
  const origin = {
    member: reader.integer(),
    run: reader.integer(),
    sequence: reader.integer(),
    floor: reader.integer(),
  };
  return { origin, data: reader.view() };
}
