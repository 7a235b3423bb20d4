/**
 * Streams bodies to clients that may never read them. Bun copies the whole body for each response, so 2,000 requests
 * for a 400 kB file used 900 MB. Here each response buffers one chunk, and the number of responses is limited.
 */
const chunkBytes = 4096;

export class DownloadLimiter {
  readonly #max: number;
  /** Ordered by how long each has waited for its client, longest first. */
  readonly #running = new Set<ReadableStreamDefaultController<Uint8Array>>();

  constructor(max: number) {
    this.#max = max;
  }

  /** Returns a stream that reads from `body` only on demand. */
  stream(body: Blob): ReadableStream<Uint8Array> {
    let own: ReadableStreamDefaultController<Uint8Array>;
    let sentBytes = 0;
    const pull = async () => {
      this.#running.delete(own);
      if (sentBytes >= body.size) return own.close();
      this.#admit(own);
      const chunk = await body.slice(sentBytes, (sentBytes += chunkBytes)).bytes();
      if (this.#running.has(own)) own.enqueue(chunk);
    };
    return new ReadableStream<Uint8Array>(
      {
        start: (controller) => {
          own = controller;
        },
        pull,
        cancel: () => void this.#running.delete(own),
      },
      { highWaterMark: 0 },
    );
  }

  /**
   * Aborts the longest-stalled download if over the limit. Rejecting new downloads instead would let one client lock
   * out all others.
   */
  #admit(download: ReadableStreamDefaultController<Uint8Array>): void {
    this.#running.add(download);
    if (this.#running.size <= this.#max) return;
    const [stalled] = this.#running;
    this.#running.delete(stalled!);
    // Bun logs stream errors unless they are undefined.
    stalled!.error();
  }
}
