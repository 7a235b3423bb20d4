/** The S3 requests of snapshots. Bun's own client sends no checksums, follows redirects, and takes any 200 for success. */
import { AwsV4Signer } from "aws4fetch";
import pLimit from "p-limit";
import * as v from "valibot";
import { readText } from "#lib/base/index.ts";
import { fetchOutside } from "#lib/base/io.ts";

export interface S3Settings {
  readonly endpoint?: string;
  readonly region?: string;
  readonly accessKeyId?: string;
  readonly secretAccessKey?: string;
  readonly sessionToken?: string;
}

const partBytes = 8 * 2 ** 20;
const parallelParts = 3;
const attemptsMax = 3;

const errorSchema = v.object({ Error: v.object({ Code: v.string(), Message: v.optional(v.string(), "") }) });
const objectSchema = v.object({ Key: v.string(), Size: v.string() });
const listingSchema = v.object({
  ListBucketResult: v.object({
    Contents: v.optional(v.union([v.array(objectSchema), objectSchema]), []),
    IsTruncated: v.optional(v.string()),
    NextContinuationToken: v.optional(v.string()),
  }),
});
const begunSchema = v.object({ InitiateMultipartUploadResult: v.object({ UploadId: v.string() }) });
const completedSchema = v.object({ CompleteMultipartUploadResult: v.object({}) });

type Query = Readonly<Record<string, string>>;

/** Every method rejects with an error whose `code` is that of S3 or of the connection. */
export class S3Bucket {
  readonly #name: string;
  readonly #settings: S3Settings;

  constructor(name: string, settings: S3Settings) {
    this.#name = name;
    this.#settings = settings;
  }

  async *list(prefix: string): AsyncIterable<{ readonly key: string; readonly sizeBytes: number }> {
    for (let next: Query | undefined = {}; next;) {
      const response = await this.#send("GET", "", { "list-type": "2", ...(prefix && { prefix }), ...next });
      const { ListBucketResult: page } = await readDocument(response, listingSchema);
      yield* [page.Contents].flat().map(({ Key, Size }) => ({ key: Key, sizeBytes: Number(Size) }));
      const token: string | undefined = page.IsTruncated === "true" ? page.NextContinuationToken : undefined;
      next = token ? { "continuation-token": token } : undefined;
    }
  }

  get(key: string): Promise<Response> {
    return this.#send("GET", key);
  }

  async delete(key: string, query?: Query): Promise<void> {
    await (await this.#send("DELETE", key, query)).body?.cancel();
  }

  async put(key: string, file: Blob): Promise<void> {
    await (file.size <= partBytes ? this.#upload(key, {}, file) : this.#uploadInParts(key, file));
  }

  async #uploadInParts(key: string, file: Blob): Promise<void> {
    const begun = await readDocument(await this.#send("POST", key, { uploads: "" }), begunSchema);
    const query = { uploadId: begun.InitiateMultipartUploadResult.UploadId };
    const limit = pLimit(parallelParts);
    try {
      const numbers = Array.from({ length: Math.ceil(file.size / partBytes) }, (_, index) => index + 1);
      const Part = await limit.map(numbers, async (number) => {
        const part = file.slice((number - 1) * partBytes, number * partBytes);
        return { PartNumber: `${number}`, ETag: await this.#upload(key, { ...query, partNumber: `${number}` }, part) };
      });
      const body = Buffer.from(Bun.XML.stringify({ CompleteMultipartUpload: { Part } }));
      await readDocument(await this.#send("POST", key, query, body), completedSchema);
    } catch (error) {
      limit.clearQueue();
      await this.delete(key, query).catch(() => undefined);
      throw error;
    }
  }

  /** Returns the ETag, which a login page lacks. */
  async #upload(key: string, query: Query, content: Blob): Promise<string> {
    const response = await this.#send("PUT", key, query, await content.bytes());
    await response.body?.cancel();
    return response.headers.get("etag") ?? Promise.reject(foreignAnswer(response));
  }

  async #send(method: string, key: string, query: Query = {}, body?: Uint8Array<ArrayBuffer>): Promise<Response> {
    const { region, accessKeyId, secretAccessKey, sessionToken } = this.#settings;
    if (!accessKeyId || !secretAccessKey) throw codedError("MISSING_CREDENTIALS", "");
    const { endpoint = `s3.${region ?? "us-east-1"}.amazonaws.com` } = this.#settings;
    const base = (endpoint.includes("://") ? endpoint : `https://${endpoint}`).replace(/\/+$/, "");
    const path = [this.#name, ...key.split("/")].map(encodeURIComponent).join("/");
    const search = new URLSearchParams(query).toString().replaceAll("+", "%20");
    const hash = (algorithm: "md5" | "sha256") => new Bun.CryptoHasher(algorithm).update(body ?? "");
    // A bucket with Object Lock requires the checksum.
    const checksum = body && { "content-md5": hash("md5").digest("base64") };
    const { url, headers } = await new AwsV4Signer({
      method,
      service: "s3",
      region,
      accessKeyId,
      secretAccessKey,
      sessionToken,
      url: `${base}/${path}?${search}`,
      headers: { "x-amz-content-sha256": hash("sha256").digest("hex"), ...checksum },
    }).sign();
    for (let attempt = 1; ; attempt++) {
      const sent = fetchOutside(url, { method, headers, body, decompress: false });
      const response = await (attempt < attemptsMax ? sent.catch(() => undefined) : sent);
      if (response?.ok) return response;
      if (response && (response.status < 500 || attempt === attemptsMax)) return readDocument(response, v.never());
      await response?.body?.cancel();
    }
  }
}

/** S3 can also report an error with the status 200. */
async function readDocument<T>(response: Response, schema: v.GenericSchema<unknown, T>): Promise<T> {
  const document: unknown = await readText(response).then((text) =>
    Promise.try(() => Bun.XML.parse(text)).catch(() => undefined),
  );
  const failure = v.safeParse(errorSchema, document);
  if (failure.success) throw codedError(failure.output.Error.Code, failure.output.Error.Message);
  const { success, output } = v.safeParse(schema, document);
  if (!success) throw foreignAnswer(response);
  return output;
}

const codedError = (code: string, message: string): Error => Object.assign(new Error(message), { code });

const foreignAnswer = ({ status }: Response): Error => codedError("ForeignAnswer", `status ${status}`);
