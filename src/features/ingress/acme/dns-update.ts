/** Encodes dynamic DNS updates (RFC 2136) that add or delete a TXT record, signed with TSIG (RFC 8945). */
import { createHmac } from "node:crypto";

export const tsigAlgorithms = ["hmac-sha256", "hmac-sha384", "hmac-sha512", "hmac-sha1"] as const;

export interface TsigKey {
  readonly name: string;
  readonly algorithm: (typeof tsigAlgorithms)[number];
  readonly secret: Uint8Array;
}

export interface TxtUpdate {
  readonly id: number;
  readonly zone: string;
  readonly action: "add" | "delete";
  readonly name: string;
  readonly value: string;
  readonly key: TsigKey;
  readonly nowMs: number;
}

const updateOpcode = 5 << 11;
const types = { SOA: 6, TXT: 16, TSIG: 250 };
const classes = { IN: 1, NONE: 254, ANY: 255 };
const ttlSeconds = 60;
/** Allowed clock skew against the server. */
const fudgeSeconds = 300;

export function encodeTxtUpdate({ id, zone, action, name, value, key, nowMs }: TxtUpdate): Uint8Array {
  const header = (additional: number) => words(id, updateOpcode, 1, 0, 1, additional);
  // Class NONE deletes only the record with this value (RFC 2136 §2.5.4).
  const [recordClass, ttl] = action === "add" ? [classes.IN, ttlSeconds] : [classes.NONE, 0];
  const body = [
    encodeName(zone),
    words(types.SOA, classes.IN),
    encodeName(name),
    words(types.TXT, recordClass, 0, ttl),
    lengthPrefixed(label(value)),
  ];
  const seconds = Math.floor(nowMs / 1000);
  const timed = Buffer.concat([
    encodeName(key.algorithm),
    words(Math.floor(seconds / 2 ** 32), seconds >>> 16, seconds, fudgeSeconds),
  ]);
  const signed = Buffer.concat([
    header(0),
    ...body,
    encodeName(key.name),
    words(classes.ANY, 0, 0),
    timed,
    words(0, 0),
  ]);
  const mac = createHmac(key.algorithm.slice("hmac-".length), key.secret).update(signed).digest();
  const signature = Buffer.concat([timed, lengthPrefixed(mac), words(id, 0, 0)]);
  return Buffer.concat([
    header(1),
    ...body,
    encodeName(key.name),
    words(types.TSIG, classes.ANY, 0, 0),
    lengthPrefixed(signature),
  ]);
}

/** Explanations of the response codes in RFC 2136 §2.2. */
const refusals: Readonly<Record<number, string>> = {
  2: "internal server failure (SERVFAIL)",
  4: "it does not support dynamic updates (NOTIMP)",
  5: "the key is not allowed to change this name (REFUSED)",
  9: "it is not authoritative for the zone, does not know the key, or its clock differs (NOTAUTH)",
  10: "the name is not in the zone (NOTZONE)",
};

/**
 * Returns why the server rejected the update, or undefined on success. The response signature is not checked: the ACME
 * server verifies the record, so forging a response gains nothing.
 */
export function dnsUpdateErrorOf(answer: Uint8Array): string | undefined {
  const code = (answer[3] ?? 1) & 15;
  return code === 0 ? undefined : (refusals[code] ?? `response code ${code}`);
}

/** Encodes 16-bit big-endian integers. */
const words = (...numbers: readonly number[]): Buffer =>
  Buffer.from(numbers.flatMap((each) => [(each >> 8) & 255, each & 255]));

/** Prefixes `bytes` with a 16-bit length, which is also the framing of DNS over TCP. */
export const lengthPrefixed = (bytes: Uint8Array): Buffer => Buffer.concat([words(bytes.length), bytes]);

const label = (text: string): Buffer => Buffer.concat([Buffer.of(text.length), Buffer.from(text, "latin1")]);

const encodeName = (name: string): Buffer =>
  Buffer.concat([...name.toLowerCase().split(".").filter(Boolean), ""].map(label));
