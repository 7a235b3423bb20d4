/** Encodes lists in slices, so that other requests are served in between. */
import {
  dumpYaml,
  encodeBody,
  encodeProtobufList,
  groupVersion,
  type KubeObject,
  listKindOf,
  protobufMediaType,
} from "#api/index.ts";
import type { ListMeta } from "#api/types/meta.v1.ts";
import type { CacheEntry } from "../../cache/entry.ts";
import type { YieldIfDue } from "../../event-loop.ts";
import { encodeText } from "../../registry/stored.ts";
import {
  listItemBytes,
  listItemOf,
  protobufMessageBytes,
  newline,
  type ObjectFormat,
  servedObjectOf,
  type ServedVersion,
} from "./encoders.ts";
import { toResponseForm } from "./forms.ts";
import type { ProtobufMessageCache } from "./message-cache.ts";

export interface EncodedList {
  readonly entries: readonly CacheEntry[];
  readonly metadata: ListMeta;
  readonly format: ObjectFormat;
  readonly pause: YieldIfDue;
  readonly messages: ProtobufMessageCache | undefined;
}

export async function encodeEntries(served: ServedVersion, list: EncodedList): Promise<readonly Uint8Array[]> {
  const { metadata, format, messages } = list;
  const { form, encoding, isIndented } = format;
  const { definition } = served;
  const of = { kind: listKindOf(definition), apiVersion: groupVersion(definition), metadata };
  if (form === "object" && encoding === "protobuf") {
    const encode = (entry: CacheEntry) => protobufMessageBytes(served, entry);
    return encodeProtobufList(
      of,
      await inSlices(list, (entry) => messages?.get(definition, entry, () => encode(entry)) ?? encode(entry)),
    );
  }
  if (form === "object" && encoding === "json" && !isIndented) {
    const objects = await inSlices(list, (entry) => listItemBytes(served, entry));
    const items = objects.flatMap((each, index) => (index === 0 ? each : [comma, ...each]));
    return [encodeText(`${JSON.stringify(of).slice(0, -1)},"items":[`), ...items, encodeText("]}\n")];
  }
  const documentOf = (objects: readonly KubeObject[]) =>
    toResponseForm(objects, metadata, { ...format, definition, isList: true }) as ListDocument;
  if (encoding === "protobuf") {
    const items = await inSlices(list, (entry) => documentOf([servedObjectOf(served, entry)]).items![0]!);
    return [encodeBody({ ...documentOf([]), items }, protobufMediaType)];
  }
  const elementText = encoding === "yaml" ? yamlElement : isIndented ? indentedElement : JSON.stringify;
  const elements = await inSlices(list, (entry) => {
    // Table rows can contain whole objects.
    const { items, rows } = documentOf([(form === "object" ? listItemOf : servedObjectOf)(served, entry)]);
    return encodeText(elementText((items ?? rows)![0]!));
  });
  return encoding === "yaml"
    ? yamlDocument(documentOf([]), elements)
    : jsonDocument(documentOf([]), elements, isIndented);
}

/** A table has rows, other lists have items. */
interface ListDocument {
  readonly items?: readonly object[];
  readonly rows?: readonly object[];
}

async function inSlices<T>({ entries, pause }: EncodedList, encode: (entry: CacheEntry) => T): Promise<readonly T[]> {
  const encoded: T[] = [];
  for (const entry of entries) {
    const pausing = pause(entry.value.length);
    if (pausing !== undefined) await pausing;
    encoded.push(encode(entry));
  }
  return encoded;
}

const comma = encodeText(",");

/** In lists, an element is two levels below the document. */
const indentedElement = (element: object): string =>
  `\n    ${JSON.stringify(element, null, 2).replaceAll("\n", "\n    ")}`;

/** The list is the document's last field. */
function jsonDocument(
  { items, rows: _rows, ...rest }: ListDocument,
  elements: readonly Uint8Array[],
  isIndented: boolean,
): readonly Uint8Array[] {
  const name = items ? "items" : "rows";
  const joined = elements.flatMap((each, index) => (index === 0 ? [each] : [comma, each]));
  const [head, end] = isIndented
    ? [`${JSON.stringify(rest, null, 2).slice(0, -2)},\n  "${name}": [`, elements.length > 0 ? "\n  ]\n}" : "]\n}"]
    : [`${JSON.stringify(rest).slice(0, -1)},"${name}":[`, "]}"];
  return [encodeText(head), ...joined, encodeText(end), newline];
}

const yamlElement = (element: object): string => dumpYaml([element]);

/**
 * YAML keys are sorted, so the list of elements belongs in the middle of the document. Its position can be found by
 * text search, because the values of other fields never start a line.
 */
function yamlDocument(document: ListDocument, elements: readonly Uint8Array[]): readonly Uint8Array[] {
  const text = dumpYaml(document);
  const name = document.items ? "items" : "rows";
  const empty = `${name}: []\n`;
  const at = text.startsWith(empty) ? 0 : text.indexOf(`\n${empty}`) + 1;
  if (elements.length === 0) return [encodeText(text)];
  return [encodeText(`${text.slice(0, at)}${name}:\n`), ...elements, encodeText(text.slice(at + empty.length))];
}
