/** Encodes and decodes SPDY/3.1 frames. Header blocks need their connection's compression state. */
import { concatBytes, withHeader } from "#lib/base/index.ts";
import type { HeaderBlockCodec } from "./header-compression.ts";

export type SpdyHeaders = Readonly<Record<string, string>>;

export type SpdyFrame =
  | { readonly type: "synStream"; readonly streamId: number; readonly headers: SpdyHeaders; readonly fin: boolean }
  | { readonly type: "synReply"; readonly streamId: number; readonly headers: SpdyHeaders; readonly fin: boolean }
  | { readonly type: "headers"; readonly streamId: number; readonly headers: SpdyHeaders; readonly fin: boolean }
  | { readonly type: "reset"; readonly streamId: number; readonly status: number }
  | { readonly type: "settings"; readonly initialWindow?: number }
  | { readonly type: "ping"; readonly id: number }
  | { readonly type: "goAway"; readonly lastStreamId: number; readonly status: number }
  | { readonly type: "windowUpdate"; readonly streamId: number; readonly delta: number }
  | { readonly type: "data"; readonly streamId: number; readonly payload: Uint8Array; readonly fin: boolean }
  | { readonly type: "unknown"; readonly control: number };

/** Frames of an unknown type are read and ignored. */
export type SendableFrame = Exclude<SpdyFrame, { type: "unknown" }>;

export class SpdyError extends Error {
  override readonly name = "SpdyError";
}

export const frameHeaderBytes = 8;
const version = 3;
const controlTypes = {
  synStream: 1,
  synReply: 2,
  reset: 3,
  settings: 4,
  ping: 6,
  goAway: 7,
  headers: 8,
  windowUpdate: 9,
} as const;
const finFlag = 1;
const initialWindowSetting = 7;

/** Returns the length of the body that follows this frame header. */
export const bodyLengthOf = (head: Uint8Array): number => (head[5]! << 16) | (head[6]! << 8) | head[7]!;

export function decodeFrame(head: Uint8Array, body: Uint8Array, decompress: HeaderBlockCodec): SpdyFrame {
  const headView = viewOf(head);
  const view = viewOf(body);
  const fin = (head[4]! & finFlag) !== 0;
  if ((head[0]! & 0x80) === 0) {
    return { type: "data", streamId: headView.getUint32(0) & 0x7fffffff, payload: body, fin };
  }
  if ((headView.getUint16(0) & 0x7fff) !== version) throw new SpdyError("not SPDY/3");
  const control = headView.getUint16(2);
  const streamId = body.length >= 4 ? view.getUint32(0) & 0x7fffffff : 0;
  const second = body.length >= 8 ? view.getUint32(4) : 0;
  switch (control) {
    case controlTypes.synStream:
      return { type: "synStream", streamId, headers: decodeHeaders(decompress(body.subarray(10))), fin };
    case controlTypes.synReply:
      return { type: "synReply", streamId, headers: decodeHeaders(decompress(body.subarray(4))), fin };
    case controlTypes.headers:
      return { type: "headers", streamId, headers: decodeHeaders(decompress(body.subarray(4))), fin };
    case controlTypes.reset:
      return { type: "reset", streamId, status: second };
    case controlTypes.settings:
      return decodeSettings(view);
    case controlTypes.ping:
      return { type: "ping", id: view.getUint32(0) };
    case controlTypes.goAway:
      return { type: "goAway", lastStreamId: streamId, status: second };
    case controlTypes.windowUpdate:
      return { type: "windowUpdate", streamId, delta: second & 0x7fffffff };
    default:
      return { type: "unknown", control };
  }
}

function decodeSettings(view: DataView): SpdyFrame {
  const count = view.byteLength >= 4 ? view.getUint32(0) : 0;
  for (let index = 0; index < count && 12 + index * 8 <= view.byteLength; index++) {
    const id = view.getUint32(4 + index * 8) & 0xffffff;
    if (id === initialWindowSetting) return { type: "settings", initialWindow: view.getUint32(8 + index * 8) };
  }
  return { type: "settings" };
}

export function encodeFrame(frame: SendableFrame, compress: HeaderBlockCodec): Uint8Array {
  switch (frame.type) {
    case "data":
      return withHead(frame.streamId, frame.fin ? finFlag : 0, frame.payload);
    case "synStream":
      return control(
        "synStream",
        frame.fin,
        words(frame.streamId, 0),
        new Uint8Array(2),
        encodeHeaders(frame.headers, compress),
      );
    case "synReply":
    case "headers":
      return control(frame.type, frame.fin, words(frame.streamId), encodeHeaders(frame.headers, compress));
    case "reset":
      return control("reset", false, words(frame.streamId, frame.status));
    case "settings":
      return frame.initialWindow === undefined
        ? control("settings", false, words(0))
        : control("settings", false, words(1, initialWindowSetting, frame.initialWindow));
    case "ping":
      return control("ping", false, words(frame.id));
    case "goAway":
      return control("goAway", false, words(frame.lastStreamId, frame.status));
    case "windowUpdate":
      return control("windowUpdate", false, words(frame.streamId, frame.delta));
  }
}

function control(type: keyof typeof controlTypes, fin: boolean, ...parts: readonly Uint8Array[]): Uint8Array {
  return withHead((0x80000000 | (version << 16) | controlTypes[type]) >>> 0, fin ? finFlag : 0, concatBytes(parts));
}

const withHead = (first: number, flags: number, body: Uint8Array): Uint8Array =>
  withHeader(words(first, ((flags << 24) | body.length) >>> 0), body);

function words(...values: readonly number[]): Uint8Array {
  const bytes = new Uint8Array(values.length * 4);
  const view = new DataView(bytes.buffer);
  for (const [index, value] of values.entries()) view.setUint32(index * 4, value);
  return bytes;
}

const viewOf = (bytes: Uint8Array): DataView => new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

/** Lowercases the names. Multiple values of one name are NUL-separated, and only the first is kept. */
function decodeHeaders(block: Uint8Array): SpdyHeaders {
  const view = viewOf(block);
  const headers: Record<string, string> = {};
  let offset = 0;
  const number = () => {
    if (offset + 4 > block.length) throw new SpdyError("header block is cut off");
    offset += 4;
    return view.getUint32(offset - 4);
  };
  const text = () => {
    const length = number();
    if (offset + length > block.length) throw new SpdyError("header block is cut off");
    offset += length;
    return latin1(block.subarray(offset - length, offset));
  };
  for (let count = number(); count > 0; count--) {
    const name = text().toLowerCase();
    headers[name] = text().split("\0")[0]!;
  }
  return headers;
}

function encodeHeaders(headers: SpdyHeaders, compress: HeaderBlockCodec): Uint8Array {
  const entries = Object.entries(headers);
  const parts = [words(entries.length)];
  for (const [name, value] of entries) {
    parts.push(words(name.length), fromLatin1(name), words(value.length), fromLatin1(value));
  }
  const block = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let offset = 0;
  for (const part of parts) {
    block.set(part, offset);
    offset += part.length;
  }
  return compress(block);
}

const latin1 = (bytes: Uint8Array): string => String.fromCharCode(...bytes);

const fromLatin1 = (text: string): Uint8Array => Uint8Array.from(text, (char) => char.charCodeAt(0));
