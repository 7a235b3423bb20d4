/**
 * Bun's HTTP/2 server holds back the headers of a response until the first byte of its body. A watch may be silent for
 * minutes, and clients wait for the headers. So its body begins at once, with a byte that changes nothing: JSON allows
 * a space before a value, and the length of a protobuf frame begins with a zero for every object that the store
 * accepts. With HTTP/1.1, the headers are sent without a body.
 */
interface EarlyByte {
  readonly byte: number;
  /** If this is true, the stream begins with this byte itself. */
  readonly isPartOfStream: boolean;
}

function earlyByteOf(headers: Headers): EarlyByte | undefined {
  const type = headers.get("content-type") ?? "";
  // A compressed stream begins at once, with the header of gzip.
  if (headers.has("content-length") || headers.has("content-encoding")) return undefined;
  if (type.endsWith(";stream=watch")) return { byte: 0, isPartOfStream: true };
  return type.startsWith("application/json") ? { byte: 0x20, isPartOfStream: false } : undefined;
}

/** Only responses over HTTP/2 need this. */
export function sendHeadersEarly(response: Response): Response {
  const early = earlyByteOf(response.headers);
  if (early === undefined || response.body === null) return response;
  const reader = (response.body as ReadableStream<Uint8Array>).getReader();
  let skip = early.isPartOfStream ? 1 : 0;
  const body = new ReadableStream<Uint8Array>({
    start: (controller) => controller.enqueue(Uint8Array.of(early.byte)),
    async pull(controller) {
      const { done, value } = await reader.read();
      if (done) return controller.close();
      controller.enqueue(value.subarray(skip));
      skip = 0;
    },
    cancel: (reason) => reader.cancel(reason),
  });
  return new Response(body, response);
}
