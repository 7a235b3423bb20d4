/**
 * Sets of fields, in the form that managedFields have on the wire (FieldsV1), so that they are never converted: an
 * object with one entry per path element, which holds the entries of its children.
 *
 *   {"f:spec": {"f:replicas": {}}}               spec.replicas
 *   {"f:labels": {".": {}, "f:app": {}}}         labels itself, and labels.app
 *
 * An empty entry is a member of the set. An entry with children is a member only if it also has a ".". Sets are
 * immutable and may share parts. Their entries are always in the order of `sortPathElements`.
 */
import { type PathElement, formatPathElement, parsePathElement, sortPathElements } from "./path-element.ts";

export interface FieldSet {
  readonly [element: PathElement]: FieldSet;
}

export type FieldSetPath = readonly PathElement[];

type MutableFieldSet = Record<PathElement, FieldSet>;

const self = ".";

/** The empty set. Inside another set, it denotes a member without children. */
export const emptyFieldSet: FieldSet = Object.freeze({});

export function isEmptyFieldSet(set: FieldSet): boolean {
  for (const _ in set) return false;
  return true;
}

/** Returns whether the field of `entry` is itself a member, not only its children. */
const isOwned = (entry: FieldSet): boolean => self in entry || isEmptyFieldSet(entry);

/**
 * Builds an entry with the children `below`. `owned` makes the entry itself a member. Returns undefined if the entry
 * would have no members.
 */
export function fieldSetEntry(owned: boolean, below: FieldSet): FieldSet | undefined {
  if (isEmptyFieldSet(below)) return owned ? emptyFieldSet : undefined;
  return owned ? { [self]: emptyFieldSet, ...below } : below;
}

export function fieldSetHasPath(set: FieldSet, path: FieldSetPath): boolean {
  let entry: FieldSet | undefined = set;
  for (const element of path) if ((entry = entry[element]) === undefined) return false;
  return path.length > 0 && isOwned(entry);
}

/** Returns the members of `set` below `element`. */
export const childFieldSet = (set: FieldSet, element: PathElement): FieldSet => set[element] ?? emptyFieldSet;

export const hasMember = (set: FieldSet, element: PathElement): boolean => {
  const entry = set[element];
  return entry !== undefined && isOwned(entry);
};

export const hasChildFields = (set: FieldSet, element: PathElement): boolean => {
  for (const each in set[element]) if (each !== self) return true;
  return false;
};

export const fieldSetFromPaths = (...paths: readonly FieldSetPath[]): FieldSet =>
  paths.reduce<FieldSet>((set, path) => union(set, fieldSetAt(path, emptyFieldSet)), emptyFieldSet);

/** Returns the set whose only entry is `entry`, at `path`. */
export const fieldSetAt = (path: FieldSetPath, entry: FieldSet): FieldSet =>
  path.reduceRight<FieldSet>((inner, element) => ({ [element]: inner }), entry);

export const union = (a: FieldSet, b: FieldSet): FieldSet =>
  isEmptyFieldSet(a) ? b : isEmptyFieldSet(b) ? a : combine(a, b, (inA, inB) => inA || inB);

/** Merges the sets pairwise, so the run time depends on the number of fields and barely on the number of sets. */
export function unionOfAll(sets: readonly FieldSet[]): FieldSet {
  if (sets.length <= 2) return union(sets[0] ?? emptyFieldSet, sets[1] ?? emptyFieldSet);
  const middle = sets.length >> 1;
  return union(unionOfAll(sets.slice(0, middle)), unionOfAll(sets.slice(middle)));
}

/** Subtracts field by field: removing a map from the set keeps the keys of the map. */
export const difference = (a: FieldSet, b: FieldSet): FieldSet =>
  isEmptyFieldSet(a) || isEmptyFieldSet(b) ? a : combine(a, b, (inA, inB) => inA && !inB);

export const intersection = (a: FieldSet, b: FieldSet): FieldSet =>
  isEmptyFieldSet(a) || isEmptyFieldSet(b) ? emptyFieldSet : combine(a, b, (inA, inB) => inA && inB);

/**
 * `keep` decides from membership in `a` and `b` whether a field is in the result. Returns `a` itself if the result
 * equals it.
 */
function combine(a: FieldSet, b: FieldSet, keep: (inA: boolean, inB: boolean) => boolean): FieldSet {
  const result: MutableFieldSet = {};
  let isSame = true;
  for (const element in a) {
    if (element === self) continue;
    const mine = a[element]!;
    const other = b[element];
    const entry = other === undefined ? (keep(true, false) ? mine : undefined) : combineEntries(mine, other, keep);
    if (entry) result[element] = entry;
    isSame &&= entry === mine;
  }
  let isInOrder = true;
  if (keep(false, true)) {
    for (const element in b) {
      if (element === self || element in a) continue;
      result[element] = b[element]!;
      isInOrder = false;
    }
  }
  if (!isInOrder) return sorted(result);
  return isSame && !(self in a) ? a : result;
}

function combineEntries(mine: FieldSet, other: FieldSet, keep: Parameters<typeof combine>[2]): FieldSet | undefined {
  const owned = keep(isOwned(mine), isOwned(other));
  const inner = withoutSelf(mine);
  const below = combine(inner, other, keep);
  return below === inner && owned === isOwned(mine) ? mine : fieldSetEntry(owned, below);
}

function withoutSelf(entry: FieldSet): FieldSet {
  if (!(self in entry)) return entry;
  const { [self]: _, ...rest } = entry;
  return rest;
}

/** Returns `set` without the members of `trees` and everything below them. */
export function recursiveDifference(set: FieldSet, trees: FieldSet): FieldSet {
  if (isEmptyFieldSet(trees)) return set;
  const result: MutableFieldSet = {};
  for (const element in set) {
    if (element === self) continue;
    const mine = set[element]!;
    const tree = trees[element];
    if (tree === undefined) result[element] = mine;
    else if (!isOwned(tree)) {
      const entry = fieldSetEntry(isOwned(mine), recursiveDifference(mine, tree));
      if (entry) result[element] = entry;
    }
  }
  return result;
}

/** Returns only the members without children. */
export function leafFieldsOf(set: FieldSet): FieldSet {
  const result: MutableFieldSet = {};
  for (const element in set) if (element !== self) result[element] = leafFieldsOf(set[element]!);
  return result;
}

/** Yields the path of every member; all members of one level come before their children. */
export function* fieldPathsOf(set: FieldSet, from: FieldSetPath = []): Generator<FieldSetPath> {
  const elements = Object.keys(set).filter((element) => element !== self);
  for (const element of elements) if (isOwned(set[element]!)) yield [...from, element];
  for (const element of elements) yield* fieldPathsOf(set[element]!, [...from, element]);
}

export const formatFieldSetPath = (path: FieldSetPath): string => path.map(formatPathElement).join("");

/** Sorts one level of entries; lower levels are in order already. */
function sorted(set: FieldSet): FieldSet {
  const elements = Object.keys(set);
  const inOrder = sortPathElements(elements);
  if (inOrder.every((element, at) => element === elements[at])) return set;
  return Object.fromEntries(inOrder.map((element) => [element, set[element]!]));
}

/** Parses a client-supplied set. Ignores unknown path element types, and throws if `value` is not a set. */
export function readFieldSet(value: unknown, depth = 0): FieldSet {
  if (typeof value !== "object" || value === null || Array.isArray(value)) throw new TypeError("expected an object");
  if (depth > depthMax) throw new TypeError("exceeded max depth");
  const result: MutableFieldSet = {};
  for (const [text, inner] of Object.entries(value)) {
    if (text === self) continue;
    const element = parsePathElement(text);
    if (element === undefined) continue;
    const entry = fieldSetEntry(self in inner || isEmptyFieldSet(inner as FieldSet), readFieldSet(inner, depth + 1));
    if (entry) result[element] = result[element] ? union(result[element], entry) : entry;
  }
  return sorted(result);
}

const depthMax = 1000;
