/**
 * DNS message codec (RFC 1035, 2782, 6891). It decodes queries and encodes answers. From upstream answers, it decodes
 * only the header, the question and the TTLs. dns-packet would be only a tenth slower for a whole query, but it compresses
 * no names and cannot stop at a size, so the answer for a dozen pods would not fit in 512 bytes.
 */
import { ipBytes } from "#lib/base/index.ts";

export const recordTypes = {
  A: 1,
  NS: 2,
  CNAME: 5,
  SOA: 6,
  PTR: 12,
  TXT: 16,
  AAAA: 28,
  SRV: 33,
  OPT: 41,
  ANY: 255,
} as const;

export const responseCodes = { NOERROR: 0, FORMERR: 1, SERVFAIL: 2, NXDOMAIN: 3, NOTIMP: 4, REFUSED: 5 } as const;
export type ResponseCode = keyof typeof responseCodes;

export const dnsHeaderBytes = 12;
export const dnsClassIn = 1;
/** Maximum datagram size for clients without EDNS (RFC 1035 §4.2.1). */
export const nonEdnsUdpBytesMax = 512;
/**
 * Maximum datagram size with EDNS, even if the client offers more. It fits in one Ethernet frame, even inside a tunnel.
 */
export const datagramBytesMax = 1232;
export const messageBytesMax = 65_535;
const labelBytesMax = 63;
const nameBytesMax = 255;

export interface DnsQuery {
  readonly id: number;
  readonly opcode: number;
  readonly recursionDesired: boolean;
  /** Lowercase, without the trailing dot. Empty for the root. */
  readonly name: string;
  readonly type: number;
  readonly class: number;
  /**
   * Offset of the end of the question. Answers echo the question's bytes unchanged, because clients verify the letter
   * case.
   */
  readonly questionEnd: number;
  /** Absent if the client does not use EDNS. */
  readonly edns?: { readonly datagramBytes: number; readonly dnssecOk: boolean };
  /** The CD flag: the client validates signatures itself. */
  readonly checkingDisabled: boolean;
}

export type DnsRecord = { readonly name: string; readonly ttl: number } & (
  | { readonly type: "A" | "AAAA"; readonly address: string }
  | { readonly type: "CNAME" | "NS" | "PTR"; readonly target: string }
  | {
      readonly type: "SRV";
      readonly priority: number;
      readonly weight: number;
      readonly port: number;
      readonly target: string;
    }
  | { readonly type: "TXT"; readonly text: string }
  | {
      readonly type: "SOA";
      readonly primary: string;
      readonly mailbox: string;
      readonly serial: number;
      readonly minimumTtl: number;
    }
  /** Already encoded data, for example from an upstream answer. It must not contain compressed names. */
  | { readonly type: "raw"; readonly number: number; readonly data: Uint8Array }
);

export interface DnsAnswer {
  readonly code: ResponseCode;
  readonly authoritative: boolean;
  readonly answers: readonly DnsRecord[];
  readonly authority?: readonly DnsRecord[];
  readonly additional?: readonly DnsRecord[];
}

/** Returns FORMERR for a malformed query, and undefined for a message to ignore (too short, or itself a response). */
export function decodeQuery(message: Uint8Array): DnsQuery | "FORMERR" | undefined {
  if (message.length < dnsHeaderBytes || (byte(message, 2) & 0x80) !== 0) return undefined;
  const question = decodeQuestion(message);
  if (question === undefined || u16(message, 6) !== 0) return "FORMERR";
  const edns = decodeEdns(message, question.end);
  if (edns === "FORMERR") return edns;
  return {
    id: u16(message, 0),
    opcode: (byte(message, 2) >> 3) & 15,
    recursionDesired: (byte(message, 2) & 1) !== 0,
    name: question.name,
    type: question.type,
    class: question.class,
    questionEnd: question.end,
    checkingDisabled: (byte(message, 3) & 0x10) !== 0,
    ...(edns === undefined ? {} : { edns }),
  };
}

/** Returns undefined unless there is exactly one question and it is well-formed. */
export function decodeQuestion(
  message: Uint8Array,
): { readonly name: string; readonly type: number; readonly class: number; readonly end: number } | undefined {
  if (message.length < dnsHeaderBytes || u16(message, 4) !== 1) return undefined;
  let name = "";
  let at = dnsHeaderBytes;
  for (;;) {
    const length = byte(message, at);
    if (length === 0) break;
    // This also rejects compression pointers: there is no earlier name for them to point to.
    if (length > labelBytesMax || at + 1 + length >= message.length) return undefined;
    if (name !== "") name += ".";
    for (let index = at + 1; index <= at + length; index++) {
      const code = byte(message, index);
      // A dot inside a label is legal, but its text form would collide with another name.
      if (code === 46) return undefined;
      name += String.fromCharCode(code >= 65 && code <= 90 ? code + 32 : code);
    }
    at += length + 1;
    if (at - dnsHeaderBytes > nameBytesMax) return undefined;
  }
  at += 1;
  if (at + 4 > message.length) return undefined;
  return { name, type: u16(message, at), class: u16(message, at + 2), end: at + 4 };
}

/** Finds the OPT record in the additional section of a query. */
function decodeEdns(message: Uint8Array, start: number): DnsQuery["edns"] | "FORMERR" {
  let at = start;
  for (let left = u16(message, 8) + u16(message, 10); left > 0; left--) {
    const end = skipName(message, at);
    if (end === undefined || end + 10 > message.length) return "FORMERR";
    if (u16(message, end) === recordTypes.OPT) {
      const datagramBytes = Math.min(Math.max(u16(message, end + 2), nonEdnsUdpBytesMax), datagramBytesMax);
      return { datagramBytes, dnssecOk: (byte(message, end + 6) & 0x80) !== 0 };
    }
    at = end + 10 + u16(message, end + 8);
  }
  return undefined;
}

/** Location of a record. Offsets are relative to the start of the message. */
export interface RecordLocation {
  readonly section: "answer" | "authority" | "additional";
  readonly nameStart: number;
  readonly type: number;
  readonly ttlOffset: number;
  readonly dataStart: number;
  readonly dataEnd: number;
}

/** Returns undefined if the message is malformed. */
export function locateRecords(message: Uint8Array): RecordLocation[] | undefined {
  const question = decodeQuestion(message);
  if (question === undefined) return undefined;
  const locations: RecordLocation[] = [];
  let at = question.end;
  for (const [section, countOffset] of [
    ["answer", 6],
    ["authority", 8],
    ["additional", 10],
  ] as const) {
    for (let left = u16(message, countOffset); left > 0; left--) {
      const end = skipName(message, at);
      if (end === undefined || end + 10 > message.length) return undefined;
      const dataStart = end + 10;
      const dataEnd = dataStart + u16(message, end + 8);
      if (dataEnd > message.length) return undefined;
      locations.push({ section, nameStart: at, type: u16(message, end), ttlOffset: end + 4, dataStart, dataEnd });
      at = dataEnd;
    }
  }
  return locations;
}

/** Decodes a name that may be compressed. Returns undefined if it is malformed or loops. */
export function decodeName(message: Uint8Array, start: number): string | undefined {
  const labels: string[] = [];
  let at = start;
  for (let hops = 0; hops < 128; hops++) {
    const length = byte(message, at);
    if (length === 0) return labels.join(".");
    if (length >= 0xc0) {
      at = u16(message, at) & 0x3fff;
      continue;
    }
    if (length > labelBytesMax || at + 1 + length > message.length) return undefined;
    labels.push(String.fromCharCode(...message.subarray(at + 1, at + 1 + length)).toLowerCase());
    at += length + 1;
  }
  return undefined;
}

function skipName(message: Uint8Array, start: number): number | undefined {
  let at = start;
  while (at < message.length) {
    const length = byte(message, at);
    if (length === 0) return at + 1;
    if (length >= 0xc0) return at + 2;
    if (length > labelBytesMax) return undefined;
    at += length + 1;
  }
  return undefined;
}

/** Encodes answers into a reused buffer. The view that `encode` returns is only valid until the next call. */
export class AnswerEncoder {
  readonly #bytes = new Uint8Array(messageBytesMax);
  #length = 0;
  #owners = new Map<string, number>();

  /** Omits records that exceed `bytesMax` and sets the TC flag, which makes the client retry over TCP. */
  encode(query: DnsQuery, message: Uint8Array, answer: DnsAnswer, bytesMax: number): Uint8Array {
    const bytes = this.#bytes;
    bytes.set(message.subarray(0, query.questionEnd));
    this.#length = query.questionEnd;
    this.#owners.clear();
    this.#owners.set(query.name, dnsHeaderBytes);
    const bytesAvailable = bytesMax - (query.edns === undefined ? 0 : optBytes);
    const answers = this.#records(answer.answers, bytesAvailable);
    const truncated = answers < answer.answers.length;
    const authority = truncated ? 0 : this.#records(answer.authority ?? [], bytesAvailable);
    // Additional records that do not fit are left out without the TC flag (RFC 2181 §9).
    let additional = truncated ? 0 : this.#records(answer.additional ?? [], bytesAvailable);
    if (query.edns !== undefined) {
      this.#opt();
      additional++;
    }
    bytes[2] =
      0x80 |
      (query.opcode << 3) |
      (answer.authoritative ? 4 : 0) |
      (truncated ? 2 : 0) |
      (query.recursionDesired ? 1 : 0);
    bytes[3] = 0x80 | responseCodes[answer.code];
    this.#u16At(4, 1);
    this.#u16At(6, answers);
    this.#u16At(8, authority);
    this.#u16At(10, additional);
    return bytes.subarray(0, this.#length);
  }

  /** Returns the number of records that fit. */
  #records(records: readonly DnsRecord[], bytesAvailable: number): number {
    for (const [index, record] of records.entries()) {
      const start = this.#length;
      if (start + nameBytesMax * 3 + 64 > this.#bytes.length) return index;
      this.#record(record);
      if (this.#length <= bytesAvailable) continue;
      this.#length = start;
      return index;
    }
    return records.length;
  }

  #record(record: DnsRecord): void {
    this.#owner(record.name);
    this.#u16(record.type === "raw" ? record.number : recordTypes[record.type]);
    this.#u16(dnsClassIn);
    this.#u32(record.ttl);
    const lengthAt = this.#length;
    this.#u16(0);
    this.#data(record);
    this.#u16At(lengthAt, this.#length - lengthAt - 2);
  }

  #data(record: DnsRecord): void {
    switch (record.type) {
      case "A": {
        let octet = 0;
        for (let index = 0; index < record.address.length; index++) {
          const code = record.address.charCodeAt(index);
          if (code === 46) {
            this.#u8(octet);
            octet = 0;
          } else octet = octet * 10 + code - 48;
        }
        this.#u8(octet);
        return;
      }
      case "AAAA":
        for (const each of ipBytes(record.address)) this.#u8(each);
        return;
      case "CNAME":
      case "NS":
      case "PTR":
        this.#name(record.target);
        return;
      case "SRV":
        this.#u16(record.priority);
        this.#u16(record.weight);
        this.#u16(record.port);
        this.#owners.set(record.target, this.#length);
        this.#name(record.target);
        return;
      case "TXT":
        this.#u8(record.text.length);
        for (let index = 0; index < record.text.length; index++) this.#u8(record.text.charCodeAt(index));
        return;
      case "SOA":
        this.#name(record.primary);
        this.#name(record.mailbox);
        this.#u32(record.serial);
        this.#u32(7200);
        this.#u32(1800);
        this.#u32(86_400);
        this.#u32(record.minimumTtl);
        return;
      case "raw":
        this.#bytes.set(record.data, this.#length);
        this.#length += record.data.length;
        return;
    }
  }

  #owner(name: string): void {
    const offset = this.#owners.get(name);
    if (offset !== undefined) {
      this.#u16(0xc000 | offset);
      return;
    }
    if (this.#length < 0x4000) this.#owners.set(name, this.#length);
    this.#name(name);
  }

  #name(name: string): void {
    let lengthAt = this.#length++;
    let length = 0;
    for (let index = 0; index < name.length; index++) {
      const code = name.charCodeAt(index);
      if (code !== 46) {
        this.#bytes[this.#length++] = code;
        length++;
        continue;
      }
      this.#bytes[lengthAt] = length;
      lengthAt = this.#length++;
      length = 0;
    }
    this.#bytes[lengthAt] = length;
    if (length > 0) this.#bytes[this.#length++] = 0;
  }

  #opt(): void {
    this.#u8(0);
    this.#u16(recordTypes.OPT);
    this.#u16(datagramBytesMax);
    this.#u32(0);
    this.#u16(0);
  }

  #u8(value: number): void {
    this.#bytes[this.#length++] = value;
  }

  #u16(value: number): void {
    this.#bytes[this.#length++] = value >> 8;
    this.#bytes[this.#length++] = value;
  }

  #u32(value: number): void {
    this.#u16(value >>> 16);
    this.#u16(value & 0xffff);
  }

  #u16At(at: number, value: number): void {
    this.#bytes[at] = value >> 8;
    this.#bytes[at + 1] = value;
  }
}

const optBytes = 11;

/** Encodes a query as a stub resolver would send it. */
export function encodeQuery(options: {
  readonly id: number;
  readonly name: string;
  readonly type: number;
  /** Defaults to true. */
  readonly hasEdns?: boolean;
  /** The DO flag, which needs EDNS. */
  readonly dnssecOk?: boolean | undefined;
  /** The CD flag. */
  readonly checkingDisabled?: boolean;
}): Uint8Array {
  const { hasEdns = true, dnssecOk, checkingDisabled } = options;
  const labels = options.name === "" ? [] : options.name.split(".");
  const bytes = [
    options.id >> 8,
    options.id & 255,
    1,
    checkingDisabled ? 0x10 : 0,
    0,
    1,
    0,
    0,
    0,
    0,
    0,
    Number(hasEdns),
  ];
  for (const label of labels) {
    bytes.push(label.length);
    for (let index = 0; index < label.length; index++) bytes.push(label.charCodeAt(index));
  }
  bytes.push(0, options.type >> 8, options.type & 255, 0, dnsClassIn);
  if (hasEdns)
    bytes.push(
      0,
      0,
      recordTypes.OPT,
      datagramBytesMax >> 8,
      datagramBytesMax & 255,
      0,
      0,
      dnssecOk ? 0x80 : 0,
      0,
      0,
      0,
    );
  return Uint8Array.from(bytes);
}

/** Encodes a header-only error response, for a query whose question cannot be parsed. */
export function encodeError(message: Uint8Array, code: ResponseCode): Uint8Array {
  const bytes = new Uint8Array(dnsHeaderBytes);
  bytes.set(message.subarray(0, 2));
  bytes[2] = 0x80 | (byte(message, 2) & 0x79);
  bytes[3] = 0x80 | responseCodes[code];
  return bytes;
}

/** Strips all records and sets the TC flag, which makes the client retry over TCP. */
export function truncateResponse(message: Uint8Array, questionEnd: number): Uint8Array {
  const bytes = message.slice(0, questionEnd);
  bytes[2] = byte(bytes, 2) | 2;
  bytes.fill(0, 6, dnsHeaderBytes);
  return bytes;
}

export const isTruncated = (message: Uint8Array): boolean => (byte(message, 2) & 2) !== 0;
export const responseCodeOf = (message: Uint8Array): number => byte(message, 3) & 15;

/** Returns whether the server failed to resolve the name. NXDOMAIN is a valid result, not a failure. */
export function isServerFailure(message: Uint8Array): boolean {
  const code = responseCodeOf(message);
  return code === responseCodes.SERVFAIL || code === responseCodes.REFUSED;
}

export function u16(message: Uint8Array, at: number): number {
  return (byte(message, at) << 8) | byte(message, at + 1);
}

export function u32(message: Uint8Array, at: number): number {
  return ((u16(message, at) << 16) | u16(message, at + 2)) >>> 0;
}

function byte(message: Uint8Array, at: number): number {
  return message[at] ?? 0;
}
