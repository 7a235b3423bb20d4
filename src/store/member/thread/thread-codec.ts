/**
 * Binary encodings for the frequent inter-thread messages: proposals to consensus, and committed entries to the member.
 */
import { ByteReader, ByteWriter } from "../bytes.ts";
import type { CommittedEntry } from "../consensus/events.ts";
import type { ProposalOrigin } from "../consensus/sessions.ts";
import { decodeConfiguration, encodeConfiguration } from "../log/wal.ts";

export interface ThreadProposal {
  readonly proposal: number;
  readonly isBound: boolean;
  readonly data: Uint8Array;
}

const noData = new Uint8Array(0);

export function writeProposal(writer: ByteWriter, { proposal, isBound, data }: ThreadProposal): void {
  writer.integer(proposal * 2 + Number(isBound));
  writer.bytes(data);
}

/** The returned data are views into `bytes`. */
export function readProposals(bytes: Uint8Array): readonly ThreadProposal[] {
  const reader = new ByteReader(bytes);
  const proposals: ThreadProposal[] = [];
  while (!reader.isAtEnd) {
    const head = reader.integer();
    proposals.push({ proposal: Math.floor(head / 2), isBound: head % 2 === 1, data: reader.view() });
  }
  return proposals;
}

const hasOrigin = 1;
const hasConfiguration = 2;

/** Leaves out the data of this member's own proposals, which the member still has. */
export function encodeCommittedEntries(entries: readonly CommittedEntry[]): Uint8Array {
  const writer = new ByteWriter(Math.max(256, entries.length * 64));
  for (const { index, term, data, configuration, origin, proposal } of entries) {
    writer.byte((origin === undefined ? 0 : hasOrigin) | (configuration === undefined ? 0 : hasConfiguration));
    writer.integer(index);
    writer.integer(term);
    writer.integer(proposal);
    if (origin !== undefined) writeOrigin(writer, origin);
    if (configuration !== undefined) writer.bytes(encodeConfiguration(configuration));
    if (proposal === 0) writer.bytes(data);
  }
  return writer.take();
}

/** The returned data are views into `bytes`. */
export function decodeCommittedEntries(bytes: Uint8Array): readonly CommittedEntry[] {
  const reader = new ByteReader(bytes);
  const entries: CommittedEntry[] = [];
  while (!reader.isAtEnd) {
    const flags = reader.byte();
    const index = reader.integer();
    const term = reader.integer();
    const proposal = reader.integer();
    const origin = (flags & hasOrigin) === 0 ? undefined : readOrigin(reader);
    const configuration = (flags & hasConfiguration) === 0 ? undefined : decodeConfiguration(reader.view());
    const data = proposal === 0 ? reader.view() : noData;
    entries.push({ index, term, data, configuration, origin, proposal });
  }
  return entries;
}

function writeOrigin(writer: ByteWriter, { member, run, sequence, floor }: ProposalOrigin): void {
  writer.integer(member);
  writer.integer(run);
  writer.integer(sequence);
  writer.integer(floor);
}

function readOrigin(reader: ByteReader): ProposalOrigin {
  return { member: reader.integer(), run: reader.integer(), sequence: reader.integer(), floor: reader.integer() };
}
