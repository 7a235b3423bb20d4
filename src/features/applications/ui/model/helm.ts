/** Reads the records that Helm 3 and later keep in Secrets, one for each revision of a release. */
import type { KubeObject } from "#api/index.ts";
import { isJsonObject } from "#lib/base/index.ts";

/** Omits the release's values, manifests and notes, which may contain credentials. */
export interface HelmReleaseInfo {
  readonly chart: string | undefined;
  readonly chartVersion: string | undefined;
  readonly appVersion: string | undefined;
  /** In RFC 3339 format. */
  readonly deployedAt: string | undefined;
}

/** A Secret holds at most 1 MiB, but anyone who can create one can make it expand to a gigabyte. */
export const helmReleaseBytesMax = 16 * 2 ** 20;

/** Returns the Secret of the release's newest revision. Its labels have the `version` and the `status`. */
export function latestReleaseSecret(records: readonly KubeObject[], release: string): KubeObject | undefined {
  const revisionOf = ({ metadata }: KubeObject) => Number(metadata.labels?.["version"]) || 0;
  const own = records.filter(({ metadata }) => metadata.labels?.["name"] === release);
  return own.toSorted((a, b) => revisionOf(b) - revisionOf(a))[0];
}

/**
 * Decodes the key `release` as the API returns it: JSON, usually compressed with gzip, in two layers of base64.
 *
 * @returns undefined if the data is malformed, or expands to more than `helmReleaseBytesMax`
 */
export async function decodeHelmRelease(data: string): Promise<HelmReleaseInfo | undefined> {
  try {
    const bytes = Uint8Array.fromBase64(atob(data));
    const isCompressed = bytes[0] === 0x1f && bytes[1] === 0x8b;
    const record: unknown = JSON.parse(isCompressed ? await gunzip(bytes) : new TextDecoder().decode(bytes));
    return {
      chart: textAt(record, "chart", "metadata", "name"),
      chartVersion: textAt(record, "chart", "metadata", "version"),
      appVersion: textAt(record, "chart", "metadata", "appVersion"),
      deployedAt: textAt(record, "info", "last_deployed"),
    };
  } catch {
    return undefined;
  }
}

/** A decompressor expands each chunk completely, up to a thousandfold, so the chunks must be small. */
const chunkBytes = 4096;

async function gunzip(bytes: Uint8Array<ArrayBuffer>): Promise<string> {
  let offset = 0;
  const input = new ReadableStream<BufferSource>({
    pull(controller) {
      if (offset < bytes.length) controller.enqueue(bytes.subarray(offset, (offset += chunkBytes)));
      else controller.close();
    },
  });
  let sizeBytes = 0;
  const limit = new TransformStream<Uint8Array, Uint8Array>({
    transform(chunk, controller) {
      sizeBytes += chunk.length;
      if (sizeBytes > helmReleaseBytesMax) throw new RangeError("the release is too large");
      controller.enqueue(chunk);
    },
  });
  return new Response(input.pipeThrough(new DecompressionStream("gzip")).pipeThrough(limit)).text();
}

function textAt(record: unknown, ...path: readonly string[]): string | undefined {
  const value = path.reduce((each, key) => (isJsonObject(each) ? each[key] : undefined), record);
  return typeof value === "string" ? value.slice(0, 200) : undefined;
}
