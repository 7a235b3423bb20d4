/** Content negotiation: the first type that the client accepts and the server can produce. */
import { parse } from "content-type";
import { jsonMediaType, notAcceptable, protobufMediaType, yamlMediaType } from "#api/index.ts";
import { Cache } from "#lib/cache/index.ts";

export interface MediaType {
  readonly type: string;
  readonly parameters: Readonly<Record<string, string>>;
}

export type Encoding = "json" | "yaml" | "protobuf";
export type ObjectForm = "object" | "table" | "metadata";

export interface NegotiatedFormat {
  readonly encoding: Encoding;
  readonly form: ObjectForm;
}

export interface MediaTypeOffer {
  /** Decides between PartialObjectMetadata and PartialObjectMetadataList. */
  readonly isList: boolean;
  /** Custom resources have no protobuf encoding, but their metadata does. */
  readonly hasProtobuf: boolean;
}

export const contentTypes: Readonly<Record<Encoding, string>> = {
  json: jsonMediaType,
  yaml: yamlMediaType,
  protobuf: protobufMediaType,
};

const encodings = Object.keys(contentTypes) as Encoding[];
const streamEncodings: readonly Encoding[] = ["json", "protobuf"];

export const streamContentTypes: Readonly<Record<Encoding, string>> = {
  ...contentTypes,
  protobuf: `${protobufMediaType};stream=watch`,
};

/** Chooses the format for objects and lists of objects. */
export function negotiateMediaType(header: string | null, offer: MediaTypeOffer): NegotiatedFormat {
  const found = firstAccepted(header, offer, encodings);
  if (found === undefined) throw notAcceptable(encodings.map((each) => contentTypes[each]));
  return found;
}

/** Chooses the format for watches. */
export function negotiateStream(header: string | null, hasProtobuf: boolean): NegotiatedFormat {
  const found = firstAccepted(header, { isList: false, hasProtobuf }, streamEncodings);
  if (found === undefined) throw notAcceptable(streamEncodings.map((each) => `${contentTypes[each]};stream=watch`));
  return found;
}

/** Chooses the encoding for documents of built-in kinds that have only one form. */
export function negotiateEncoding(header: string | null): Encoding {
  const encoding = acceptedEncoding(header, true);
  if (encoding === undefined) throw notAcceptable(encodings.map((each) => contentTypes[each]));
  return encoding;
}

export function acceptedEncoding(header: string | null, hasProtobuf: boolean): Encoding | undefined {
  for (const { type, parameters } of parseAccept(header)) {
    const encoding = encodingOf(type, encodings);
    if (encoding === undefined || parameters["as"] !== undefined) continue;
    if (encoding !== "protobuf" || hasProtobuf) return encoding;
  }
  return undefined;
}

function firstAccepted(
  header: string | null,
  offer: MediaTypeOffer,
  among: readonly Encoding[],
): NegotiatedFormat | undefined {
  for (const accepted of parseAccept(header)) {
    const encoding = encodingOf(accepted.type, among);
    const form = formOf(accepted, offer.isList);
    if (encoding === undefined || form === undefined) continue;
    const isEncodable = form === "object" ? offer.hasProtobuf : form === "metadata";
    if (encoding !== "protobuf" || isEncodable) return { encoding, form };
  }
  return undefined;
}

/** Returns the media types sorted by quality, then by header order. A missing header accepts everything. */
export function parseAccept(header: string | null): readonly MediaType[] {
  if (header === null || header.trim() === "") return [{ type: "*/*", parameters: {} }];
  return parsedHeaders.getOrCreate(header, sortMediaTypes);
}

/** A write parses its Accept header three times, and clients send the same header repeatedly. */
const parsedHeaders = new Cache<string, readonly MediaType[]>({
  name: "accept-headers",
  bytesMax: 64 * 1024,
  ageMs: 60_000,
  bytesOf: (types, header) => 100 * types.length + 4 * header.length,
});

function sortMediaTypes(header: string): readonly MediaType[] {
  const types = [parse(header, { comma: true })];
  while (types.at(-1)!.index < header.length)
    types.push(parse(header, { comma: true, start: types.at(-1)!.index + 1 }));
  return types
    .filter((each) => each.type !== "" && quality(each) > 0)
    .map((each, index) => ({ each, index }))
    .sort((a, b) => quality(b.each) - quality(a.each) || a.index - b.index)
    .map(({ each }) => each);
}

const quality = (of: MediaType): number => (of.parameters["q"] === undefined ? 1 : Number(of.parameters["q"]));

function encodingOf(type: string, among: readonly Encoding[]): Encoding | undefined {
  if (type === "*/*" || type === "application/*") return among[0];
  return among.find((each) => contentTypes[each] === type);
}

function formOf({ parameters }: MediaType, isList: boolean): ObjectForm | undefined {
  const { as, g, v } = parameters;
  if (as === undefined) return "object";
  if (g !== "meta.k8s.io" || (v !== "v1" && v !== "v1beta1")) return undefined;
  if (as === "Table") return "table";
  if (as === (isList ? "PartialObjectMetadataList" : "PartialObjectMetadata")) return "metadata";
  return undefined;
}

/** Reports whether to indent JSON: if the query requests it, and for browsers and command-line tools. */
export function wantsPrettyPrint(url: URL, headers: Headers): boolean {
  const asked = url.search.includes("pretty") ? url.searchParams.get("pretty") : null;
  if (asked) return /^(1|t|true)$/i.test(asked);
  return /^(curl|Wget|Mozilla\/5\.0)/.test(headers.get("user-agent") ?? "");
}
