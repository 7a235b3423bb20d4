/**
 * Amazon S3 in memory, for faults that tests inject. `test/outside` runs a real server.
 *
 * @see https://docs.aws.amazon.com/AmazonS3/latest/API/: PutObject, UploadPart, ListObjectsV2, GetObject, DeleteObject
 */
export interface S3Server extends Disposable {
  readonly endpoint: string;
  readonly objects: Map<string, Uint8Array>;
  /** The server accepts these access keys. */
  readonly keys: Set<string>;
  /** Request counts by method. */
  readonly counts: Map<string, number>;
}

const listPageSize = 2;

export function serveS3(hostname = "127.0.0.1"): S3Server {
  const objects = new Map<string, Uint8Array>();
  const uploads = new Map<string, Map<number, Uint8Array>>();
  const keys = new Set(["backup-key"]);
  const counts = new Map<string, number>();
  const xml = (body: string) =>
    new Response(`<?xml version="1.0" encoding="UTF-8"?>${body}`, { headers: { "content-type": "application/xml" } });

  async function answer(request: Request): Promise<Response> {
    const url = new URL(request.url);
    const [, bucket = "", ...rest] = url.pathname.split("/");
    const id = `${bucket}/${decodeURIComponent(rest.join("/"))}`;
    counts.set(request.method, (counts.get(request.method) ?? 0) + 1);
    if (!keys.has(/Credential=([^/]*)/.exec(request.headers.get("authorization") ?? "")?.[1] ?? "")) {
      return new Response("<Error><Code>AccessDenied</Code><Message>no</Message></Error>", { status: 403 });
    }
    const upload = url.searchParams.get("uploadId");
    switch (request.method) {
      case "GET":
        if (url.searchParams.has("list-type")) return xml(list(bucket, url.searchParams));
        if (url.searchParams.has("location")) return xml("<LocationConstraint></LocationConstraint>");
        return found(id, request.headers.get("range")) ?? notFound();
      case "HEAD":
        // Every bucket exists.
        if (id === `${bucket}/`) return new Response(null);
        return found(id) ?? new Response(null, { status: 404 });
      case "DELETE":
        objects.delete(id);
        return new Response(null, { status: 204 });
      case "POST":
        if (url.searchParams.has("uploads")) {
          uploads.set("1", new Map());
          return xml("<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>");
        }
        objects.set(id, joined(uploads.get(upload!)!));
        return xml("<CompleteMultipartUploadResult><ETag>x</ETag></CompleteMultipartUploadResult>");
      case "PUT": {
        const body = await bodyOf(request);
        if (upload === null) objects.set(id, body);
        else uploads.get(upload)!.set(Number(url.searchParams.get("partNumber")), body);
        return new Response(null, { headers: { etag: '"x"' } });
      }
      default:
        return new Response(null, { status: 405 });
    }
  }

  function found(id: string, range: string | null = null): Response | undefined {
    const body = objects.get(id);
    if (body === undefined) return undefined;
    const headers = { etag: '"x"', "last-modified": new Date(0).toUTCString() };
    const [, first, last] = /^bytes=(\d+)-(\d*)$/.exec(range ?? "") ?? [];
    if (first === undefined) return new Response(body.slice(), { headers });
    const part = body.slice(Number(first), last ? Number(last) + 1 : undefined);
    const contentRange = `bytes ${first}-${Number(first) + part.length - 1}/${body.length}`;
    return new Response(part, { status: 206, headers: { ...headers, "content-range": contentRange } });
  }

  /** Paginates, so that clients must request further pages. */
  function list(bucket: string, parameters: URLSearchParams): string {
    const prefix = `${bucket}/${parameters.get("prefix") ?? ""}`;
    const from = Number(parameters.get("continuation-token") ?? 0);
    const all = [...objects.keys()].filter((id) => id.startsWith(prefix)).sort();
    const page = all.slice(from, from + listPageSize);
    const next = from + listPageSize;
    const more = next < all.length ? `<NextContinuationToken>${next}</NextContinuationToken>` : "";
    const contents = page
      .map(
        (id) => `<Contents><Key>${id.slice(bucket.length + 1)}</Key><Size>${objects.get(id)!.length}</Size></Contents>`,
      )
      .join("");
    return `<ListBucketResult><IsTruncated>${next < all.length}</IsTruncated>${contents}${more}</ListBucketResult>`;
  }

  const server = Bun.serve({ hostname, port: 0, fetch: answer });
  return {
    endpoint: `http://${hostname}:${server.port}`,
    objects,
    keys,
    counts,
    [Symbol.dispose]: () => void server.stop(true),
  };
}

/**
 * Without TLS, restic's client signs each chunk of an upload. The signatures are not checked.
 *
 * @see https://docs.aws.amazon.com/AmazonS3/latest/API/sigv4-streaming.html
 */
async function bodyOf(request: Request): Promise<Uint8Array> {
  const body = Buffer.from(await request.arrayBuffer());
  if (!request.headers.get("x-amz-content-sha256")?.startsWith("STREAMING-")) return new Uint8Array(body);
  const chunks: Uint8Array[] = [];
  for (let offset = 0; ;) {
    const start = body.indexOf("\r\n", offset) + 2;
    const sizeBytes = Number.parseInt(body.toString("latin1", offset, start), 16);
    if (!sizeBytes) return new Uint8Array(Buffer.concat(chunks));
    chunks.push(body.subarray(start, start + sizeBytes));
    offset = start + sizeBytes + 2;
  }
}

function joined(parts: ReadonlyMap<number, Uint8Array>): Uint8Array {
  return new Uint8Array(Buffer.concat([...parts].sort(([left], [right]) => left - right).map(([, bytes]) => bytes)));
}

function notFound(): Response {
  return new Response("<Error><Code>NoSuchKey</Code><Message>not there</Message></Error>", { status: 404 });
}
