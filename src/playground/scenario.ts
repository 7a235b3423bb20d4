/** A Scenario is all that a link shares. It stands in the fragment of the address, which browsers send to no server. Pure. */
import { deflateSync, inflateSync } from "fflate";
import { isJsonObject } from "#lib/base/index.ts";

export interface Scenario {
  /** `lesson` is the id of the page. */
  readonly lesson: string;
  /** The other fields replace what the lesson begins with. */
  readonly files?: Files;
  readonly objects?: readonly object[];
  readonly nodeCount?: number;
}

/** The keys are the names of the files in the editor. */
export type Files = Readonly<Record<string, string>>;

/** A tab can bear this much. The editor checks a file in the thread of the page, so a link must not bring a long one. */
export const limits = { nodes: 8, pods: 500, events: 300, files: 20, fileLength: 50_000, scenarioBytes: 512 * 1024 };

export const isFileName = (name: string): boolean => /^[\p{L}\d][\p{L}\w.-]{0,63}$/u.test(name);

/** Returns undefined if the scenario is too large. */
export function fragmentOf(scenario: Scenario): string | undefined {
  const bytes = new TextEncoder().encode(JSON.stringify(scenario));
  if (bytes.length > limits.scenarioBytes || !isScenario(scenario)) return undefined;
  return `#shared=${deflateSync(bytes, { level: 9 }).toBase64({ alphabet: "base64url", omitPadding: true })}`;
}

/** Reads `#LESSON` or `#shared=…`. Returns undefined if the link is damaged or too large. */
export function scenarioOf(fragment: string): Scenario | undefined {
  const [, packed] = /^#shared=(.*)/.exec(fragment) ?? [];
  if (packed === undefined) return { lesson: fragment.slice(1) };
  try {
    // The output never grows beyond this buffer. A text that is cut off is no JSON.
    const out = new Uint8Array(limits.scenarioBytes);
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
  const isCount = (count: number) => Number.isInteger(count) && count >= 1 && count <= limits.nodes;
  return (
    typeof lesson === "string" &&
    isCount(nodeCount as number) &&
    Array.isArray(objects) &&
    objects.every(isJsonObject) &&
    isJsonObject(files) &&
    Object.keys(files).length <= limits.files &&
    Object.entries(files).every(
      ([name, text]) => isFileName(name) && typeof text === "string" && text.length <= limits.fileLength,
    )
  );
}
