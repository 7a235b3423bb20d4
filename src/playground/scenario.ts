/**
 * A scenario is everything that a link shares. It is stored in the URL fragment, which browsers never send to a server.
 * Pure.
 */
import { deflateSync, inflateSync } from "fflate";
import { isJsonObject } from "#lib/base/index.ts";

export interface Scenario {
  /** The lesson ID. */
  readonly lesson: string;
  /** The remaining fields replace the lesson's initial state. */
  readonly files?: EditorFiles;
  readonly objects?: readonly object[];
  readonly nodeCount?: number;
}

/** The editor's files, by name. */
export type EditorFiles = Readonly<Record<string, string>>;

/**
 * What a browser tab can handle. The editor validates files on the main thread, so a link must not contain a long file.
 */
export const playgroundLimits = {
  nodes: 8,
  pods: 500,
  events: 300,
  files: 20,
  fileLength: 50_000,
  scenarioBytes: 512 * 1024,
};

export const isFileName = (name: string): boolean => /^[\p{L}\d][\p{L}\w.-]{0,63}$/u.test(name);

/** Returns undefined if the scenario is too large. */
export function scenarioToFragment(scenario: Scenario): string | undefined {
  const bytes = new TextEncoder().encode(JSON.stringify(scenario));
  if (bytes.length > playgroundLimits.scenarioBytes || !isScenario(scenario)) return undefined;
  return `#shared=${deflateSync(bytes, { level: 9 }).toBase64({ alphabet: "base64url", omitPadding: true })}`;
}

/** Parses `#LESSON` or `#shared=…`. Returns undefined if the link is corrupt or too large. */
export function scenarioFromFragment(fragment: string): Scenario | undefined {
  const [, packed] = /^#shared=(.*)/.exec(fragment) ?? [];
  if (packed === undefined) return { lesson: fragment.slice(1) };
  try {
    // A fixed buffer bounds the decompressed size. Truncated output is not valid JSON, so it is rejected.
    const out = new Uint8Array(playgroundLimits.scenarioBytes);
    const bytes = inflateSync(Uint8Array.fromBase64(packed, { alphabet: "base64url" }), { out });
    const value: unknown = JSON.parse(new TextDecoder().decode(bytes));
    return isScenario(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

function isScenario(value: unknown): value is Scenario {
  if (!isJsonObject(value)) return false;
  const { lesson, files = {}, objects = [], nodeCount = 1 } = value;
  const isCount = (count: number) => Number.isInteger(count) && count >= 1 && count <= playgroundLimits.nodes;
  return (
    typeof lesson === "string" &&
    isCount(nodeCount as number) &&
    Array.isArray(objects) &&
    objects.every(isJsonObject) &&
    isJsonObject(files) &&
    Object.keys(files).length <= playgroundLimits.files &&
    Object.entries(files).every(
      ([name, text]) => isFileName(name) && typeof text === "string" && text.length <= playgroundLimits.fileLength,
    )
  );
}
