/** Composes the parser's events into nodes that know their position in the text. */
import { type Event, EVENT_ID, getScalarValue, parseEvents, SCALAR_STYLE, YAMLException } from "js-yaml";
import { YamlError } from "./text.ts";

/** An alias is the same object as its anchor's node. There are no cycles. */
export type YamlNode = YamlScalar | YamlSequence | YamlMapping;

interface NodeBase {
  /** Offsets in the text, without quotes. A collection ends where it starts. */
  readonly start: number;
  readonly end: number;
  /** As written, such as `!!str` or `!reset`. Empty if there is none. */
  readonly tag: string;
  /** The size with all aliases expanded, which can be exponential in the text's length. */
  readonly expandedNodes: number;
  readonly expandedCharacters: number;
}

export interface YamlScalar extends NodeBase {
  readonly type: "scalar";
  readonly text: string;
  /** Neither quoted nor a block scalar. */
  readonly isPlain: boolean;
}

interface YamlSequence extends NodeBase {
  readonly type: "sequence";
  readonly items: readonly YamlNode[];
}

export interface YamlMapping extends NodeBase {
  readonly type: "mapping";
  readonly pairs: readonly YamlPair[];
}

export interface YamlPair {
  readonly key: YamlNode;
  readonly value: YamlNode;
}

export const yamlDepthMax = 500;

/** Returns the root of each document. Throws YamlError. */
export function parseYamlNodes(text: string): readonly YamlNode[] {
  try {
    return new Composer(text).documents();
  } catch (error) {
    throw error instanceof YAMLException ? new YamlError(error.reason, error.mark?.position ?? 0) : error;
  }
}

/** Returns the key or list item at the longest prefix of `path` that exists, and the length of that prefix. */
export function locatePath(
  root: YamlNode,
  path: readonly (string | number)[],
): { readonly node: YamlNode; readonly depth: number } {
  let current: YamlPair = { key: root, value: root };
  for (const [depth, step] of path.entries()) {
    const child = childOf(current.value, step);
    if (child === undefined) return { node: current.key, depth };
    current = child;
  }
  return { node: current.key, depth: path.length };
}

function childOf(node: YamlNode, step: string | number): YamlPair | undefined {
  if (node.type === "mapping") {
    const pairOf = (name: string | number) =>
      node.pairs.findLast(({ key }) => key.type === "scalar" && key.text === name);
    const merged = pairOf("<<")?.value;
    const sources = merged?.type === "sequence" ? merged.items : merged ? [merged] : [];
    return (
      pairOf(step) ??
      sources
        .values()
        .map((each) => childOf(each, step))
        .find(Boolean)
    );
  }
  const item = node.type === "sequence" && typeof step === "number" ? node.items[step] : undefined;
  return item && { key: item, value: item };
}

type NodeEvent = Extract<Event, { tagStart: number }>;
/** js-yaml's offset for an absent anchor, tag or value. */
const absent = -1;

class Composer {
  readonly #text: string;
  readonly #events: readonly Event[];
  /** An anchor has no node until that node is complete. As in Compose, anchors remain valid in later documents. */
  readonly #anchors = new Map<string, { node?: YamlNode }>();
  #next = 0;
  /** The latest position, which stands in for that of an empty scalar. */
  #offset = 0;

  constructor(text: string) {
    this.#text = text;
    this.#events = parseEvents(text, { maxDepth: yamlDepthMax });
  }

  documents(): readonly YamlNode[] {
    return this.#siblings();
  }

  /** Reads nodes up to the end of their collection, document or stream. */
  #siblings(): YamlNode[] {
    const nodes: YamlNode[] = [];
    for (;;) {
      const event = this.#events[this.#next++];
      if (event === undefined || event.type === EVENT_ID.POP) return nodes;
      if (event.type === EVENT_ID.DOCUMENT) nodes.push(...this.#siblings());
      else if (event.type === EVENT_ID.ALIAS) nodes.push(this.#alias(event.anchorStart, event.anchorEnd));
      else nodes.push(this.#anchored(event));
    }
  }

  #alias(start: number, end: number): YamlNode {
    const name = this.#text.slice(start, end);
    const anchor = this.#anchors.get(name);
    if (anchor === undefined) throw new YamlError(`unknown anchor '${name}' referenced`, start);
    if (anchor.node === undefined) throw new YamlError(`anchor '${name}' value contains itself`, start);
    return anchor.node;
  }

  #anchored(event: NodeEvent): YamlNode {
    if (event.anchorStart === absent) return this.#node(event);
    const anchor: { node?: YamlNode } = {};
    this.#anchors.set(this.#text.slice(event.anchorStart, event.anchorEnd), anchor);
    return (anchor.node = this.#node(event));
  }

  #node(event: NodeEvent): YamlNode {
    const tag = event.tagStart === absent ? "" : this.#text.slice(event.tagStart, event.tagEnd);
    if (event.type === EVENT_ID.SCALAR) {
      const text = getScalarValue(this.#text, event);
      const start = Math.max(event.valueStart, this.#offset);
      const end = (this.#offset = Math.max(event.valueEnd, start));
      const isPlain = event.style === SCALAR_STYLE.PLAIN;
      return { type: "scalar", start, end, tag, expandedNodes: 1, expandedCharacters: text.length, text, isPlain };
    }
    const start = (this.#offset = event.start);
    const items = this.#siblings();
    const expandedNodes = items.reduce((sum, item) => sum + item.expandedNodes, 1);
    const expandedCharacters = items.reduce((sum, item) => sum + item.expandedCharacters, 0);
    if (event.type === EVENT_ID.SEQUENCE)
      return { type: "sequence", start, end: start, tag, expandedNodes, expandedCharacters, items };
    if (items.length % 2 !== 0) throw new YamlError("a mapping key has no value", this.#offset);
    const pairs: YamlPair[] = [];
    for (let index = 0; index < items.length; index += 2) pairs.push({ key: items[index]!, value: items[index + 1]! });
    return { type: "mapping", start, end: start, tag, expandedNodes, expandedCharacters, pairs };
  }
}
