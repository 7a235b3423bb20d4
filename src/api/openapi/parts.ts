/**
 * The v2 document covers the whole API and can be tens of megabytes. It is concatenated from encoded parts, one per
 * group and per extension API server. Unchanged parts are not rebuilt.
 */
import { concatBytes } from "#lib/base/index.ts";
import type { OpenApiSchema } from "./dialect.ts";
import { encodeOpenApiV2 } from "./protobuf.ts";
import { createOpenApiV2 } from "./v2.ts";

const sections = ["paths", "definitions", "parameters"] as const;
type Section = (typeof sections)[number];

export type OpenApiSections = { readonly [section in Section]?: Readonly<Record<string, OpenApiSchema>> };

export interface OpenApiV2 {
  readonly version: string;
  /** Both encodings have the same hash. */
  readonly hash: string;
  /** The API server builds these one by one while idle, before the document is requested. */
  readonly parts: readonly OpenApiV2Part[];
  json(): Uint8Array;
  /** Returns the document as gnostic's `openapi.v2.Document`. */
  protobuf(): Uint8Array;
}

export class OpenApiV2Part {
  readonly hash: string;
  readonly #build: () => OpenApiSections;
  #names: Readonly<Record<Section, ReadonlySet<string>>> | undefined;
  #json: Readonly<Record<Section, string>> | undefined;
  #protobuf: Uint8Array | undefined;

  /** The result of `build` must not repeat names from earlier parts. */
  constructor(hash: string, build: () => OpenApiSections) {
    this.hash = hash;
    this.#build = build;
  }

  /** Returns the members of each section, without braces. */
  get json(): Readonly<Record<Section, string>> {
    return (this.#json ??= eachSection(this.#make(), (members) => JSON.stringify(members).slice(1, -1)));
  }

  get protobuf(): Uint8Array {
    return (this.#protobuf ??= encodeOpenApiV2(this.#make()));
  }

  has(section: Section, name: string): boolean {
    if (this.#names === undefined) this.#make();
    return this.#names![section].has(name);
  }

  #make(): OpenApiSections {
    const made = this.#build();
    this.#names ??= eachSection(made, (members) => new Set(Object.keys(members)));
    return made;
  }
}

export function joinOpenApiV2(of: {
  readonly version: string;
  readonly hash: string;
  readonly parts: readonly OpenApiV2Part[];
}): OpenApiV2 {
  const { version, hash, parts } = of;
  const frame = createOpenApiV2().document({ version, paths: {}, schemas: {} });
  const isSection = (name: string): name is Section => (sections as readonly string[]).includes(name);
  const joined = (section: Section): string => {
    const members = parts.map(({ json }) => json[section]).filter((text) => text !== "");
    return `{${members.join()}}`;
  };
  return {
    version,
    hash,
    parts,
    json() {
      const members = Object.entries(frame).map(
        ([name, value]) => `${JSON.stringify(name)}:${isSection(name) ? joined(name) : JSON.stringify(value)}`,
      );
      return new TextEncoder().encode(`{${members.join()}}`);
    },
    // In protobuf, successive messages of one type are merged when they are read.
    protobuf: () => concatBytes([encodeOpenApiV2(frame), ...parts.map((part) => part.protobuf)]),
  };
}

/** Removes names that `others` already define. */
export function withoutDuplicateNames(made: OpenApiSections, others: readonly OpenApiV2Part[]): OpenApiSections {
  return eachSection(made, (members, section) =>
    Object.fromEntries(Object.entries(members).filter(([name]) => !others.some((each) => each.has(section, name)))),
  );
}

function eachSection<T>(
  of: OpenApiSections,
  make: (members: Readonly<Record<string, OpenApiSchema>>, section: Section) => T,
): Record<Section, T> {
  return Object.fromEntries(sections.map((section) => [section, make(of[section] ?? {}, section)])) as Record<
    Section,
    T
  >;
}
