/**
 * One side of an HTTP/2 connection (RFC 9113), without I/O, clocks or promises. `receive` takes bytes from the socket
 * and fires events, and `output` holds the bytes to send.
 *
 * ```
 * stream:  open ──our end──► halfClosedLocal ──their end──► closed      any ──reset, connection error──► closed
 *            └──their end──► halfClosedRemote ──our end──────┘
 * ```
 *
 * Received bytes count against the flow-control window until `consume` is called. Outgoing bytes queue in their stream
 * while the stream window, connection window or socket is full, and streams then send round-robin.
 *
 * The memory that a peer can consume is bounded by `streamsMax`, the windows, the header limits, and `outputBytesMax`
 * for ping and settings acknowledgments. Exceeding them closes the connection.
 */
import { FrameReader } from "./frame-reader.ts";
import {
  frameFlags,
  frameSizeDefault,
  frameTypes,
  FrameWriter,
  connectionPreface,
  settingIds,
  uint32At,
  windowSizeDefault,
  windowSizeMax,
} from "./frames.ts";
import { HeaderBlockReader, HeaderBlockWriter, type ReceivedHeaders } from "./header-blocks.ts";
import { type Header, HpackError, hpackTableBytesDefault } from "./hpack.ts";
import { errorCodes, Http2Error } from "./http2-error.ts";
import { type Http2Limits, http2LimitsDefault } from "./limits.ts";
import { SendQueue } from "./send-queue.ts";

export interface Http2Events {
  /** Called for a request head, a response head or trailers. */
  onHeaders(stream: number, headers: readonly Header[], isEnd: boolean): void;
  /** `bytes` is valid only during the call, and counts against the flow-control window until `consume`. */
  onData(stream: number, bytes: Uint8Array, isEnd: boolean): void;
  /** The peer reset the stream. */
  onReset(stream: number, code: number): void;
  /** Called when a stream's queued data has all been written. */
  onDrained(stream: number): void;
  /** The peer accepts no new streams. */
  onGoAway(): void;
  onPong(): void;
  /** The last event. All open streams are closed without individual events. */
  onError(error: Http2Error): void;
}

interface Stream {
  readonly id: number;
  sendWindow: number;
  receiveWindow: number;
  /** Bytes received but not consumed. */
  held: number;
  /** Bytes consumed but not yet returned in a WINDOW_UPDATE. */
  credit: number;
  readonly queue: SendQueue;
  /** How the stream ends once its queue is empty: with the last data frame, or with trailers. */
  ending: "data" | readonly Header[] | undefined;
  hasConstantEnding: boolean;
  isLocalEnded: boolean;
  isRemoteEnded: boolean;
  /** Bytes received after this side ended the stream. */
  unwantedBytes: number;
}

export class Http2Connection {
  readonly #role: "client" | "server";
  readonly #events: Http2Events;
  readonly #limits: Http2Limits;
  readonly #frames: FrameReader;
  readonly #headerReader: HeaderBlockReader;
  readonly #out = new FrameWriter();
  readonly #headerWriter = new HeaderBlockWriter(this.#out);
  readonly #streams = new Map<number, Stream>();
  /** Streams blocked on a window or the socket. */
  readonly #waiting = new Set<Stream>();
  /** Streams recently reset by this side, for which in-flight frames are not an error (RFC 9113 §5.1). */
  readonly #recentlyReset = new Set<number>();
  /** Streams up to this ID may have been evicted from `#recentlyReset`. */
  #lastForgotten = 0;
  #heldBytes = 0;
  #hasSettings = false;
  #lastTheirs = 0;
  #nextOurs: number;
  #sendWindow = windowSizeDefault;
  #receiveWindow: number;
  #credit = 0;
  #controlFrames = 0;
  #peerWindow = windowSizeDefault;
  #peerFrameSize = frameSizeDefault;
  #peerStreamsMax = Number.POSITIVE_INFINITY;
  #isGoingAway = false;
  #error: Http2Error | undefined;

  constructor(role: "client" | "server", events: Http2Events, limits: Partial<Http2Limits> = {}) {
    this.#role = role;
    this.#events = events;
    this.#limits = { ...http2LimitsDefault, ...limits };
    const { headerListBytesMax, connectionWindowBytes, streamWindowBytes, streamsMax } = this.#limits;
    this.#frames = new FrameReader(role === "server" ? "client" : "server", (type, flagBits, stream, payload) => {
      this.#onFrame(type, flagBits, stream, payload);
      // An event handler may have closed the connection.
      return this.#error === undefined;
    });
    this.#headerReader = new HeaderBlockReader(this.#limits);
    this.#nextOurs = role === "client" ? 1 : 2;
    this.#receiveWindow = connectionWindowBytes;
    if (role === "client") this.#out.raw(connectionPreface);
    this.#out.settings([
      role === "client" ? [settingIds.enablePush, 0] : [settingIds.maxConcurrentStreams, streamsMax],
      [settingIds.initialWindowSize, streamWindowBytes],
      [settingIds.maxHeaderListSize, headerListBytesMax],
    ]);
    this.#windowUpdate(0, connectionWindowBytes - windowSizeDefault);
  }

  /** Pending output. The owner calls `sent` with the number of bytes that the socket accepted. */
  get output(): Uint8Array {
    return this.#out.view();
  }

  get hasOutput(): boolean {
    return this.#out.length > 0;
  }

  get streamCount(): number {
    return this.#streams.size;
  }

  /** `open` may be called only while this is true. */
  get canOpen(): boolean {
    return !this.#isGoingAway && this.#error === undefined && this.#streams.size < this.#peerStreamsMax;
  }

  get error(): Http2Error | undefined {
    return this.#error;
  }

  sent(count: number): void {
    this.#out.shift(count);
    if (this.#waiting.size > 0 && this.#out.length < this.#limits.outputBytesHigh) this.#pumpAll();
  }

  /** Bytes queued in all streams and in `output`. */
  get unsentBytes(): number {
    let bytes = this.#out.length;
    for (const { queue } of this.#waiting) bytes += queue.length;
    return bytes;
  }

  /** Bytes received but not consumed, across all streams. */
  get unreadBytes(): number {
    return this.#heldBytes;
  }

  /** Bytes buffered for an incomplete header block. */
  get partialHeaderBytes(): number {
    return this.#headerReader.heldBytes;
  }

  /** Returns how many of the stream's bytes are blocked on a window or the socket. */
  queuedBytes(stream: number): number {
    return this.#streams.get(stream)?.queue.length ?? 0;
  }

  /** Reports whether the stream is open and this side has not ended it. */
  isSending(stream: number): boolean {
    return this.#streams.get(stream)?.isLocalEnded === false;
  }

  // --- Sending. These methods do nothing if the stream is closed or this side has ended it.

  /** Opens a stream. Set `constant` if the same array is passed each time, so that its encoding is cached. */
  open(headers: readonly Header[], constant = false): number {
    const id = this.#nextOurs;
    this.#nextOurs += 2;
    this.#addStream(id);
    this.#writeHeaders(id, headers, false, constant);
    return id;
  }

  headers(stream: number, headers: readonly Header[], constant = false): void {
    if (this.#streams.get(stream)?.isLocalEnded !== false) return;
    this.#writeHeaders(stream, headers, false, constant);
  }

  /** The caller must not modify `bytes` afterwards. */
  data(stream: number, bytes: Uint8Array, isEnd = false): void {
    const state = this.#streams.get(stream);
    if (state === undefined || state.isLocalEnded || state.ending !== undefined) return;
    const { length } = bytes;
    // Fast path: usually all data fits into one frame, which also ends the stream.
    if (
      isEnd &&
      state.queue.length === 0 &&
      length > 0 &&
      length <= Math.min(this.#peerFrameSize, state.sendWindow, this.#sendWindow) &&
      this.#out.length < this.#limits.outputBytesHigh
    ) {
      this.#out.frame(frameTypes.data, frameFlags.endStream, stream, bytes);
      state.sendWindow -= length;
      this.#sendWindow -= length;
      this.#endLocal(state);
      return;
    }
    state.queue.push(bytes);
    if (isEnd) state.ending = "data";
    this.#pump(state);
  }

  /** Ends this side of the stream after its data. */
  trailers(stream: number, headers: readonly Header[], constant = false): void {
    const state = this.#streams.get(stream);
    if (state === undefined || state.isLocalEnded || state.ending !== undefined) return;
    state.ending = headers;
    state.hasConstantEnding = constant;
    this.#pump(state);
  }

  /** Resets the stream and drops its queued data. */
  reset(stream: number, code: number): void {
    const state = this.#streams.get(stream);
    if (state === undefined) return;
    this.#writeReset(stream, code);
    this.#remove(state);
  }

  /** Marks `count` received bytes as processed, which lets the peer send that many more. */
  consume(stream: number, count: number): void {
    const state = this.#streams.get(stream);
    // A removed stream's bytes were already credited.
    if (state === undefined || count === 0) return;
    state.held -= count;
    this.#heldBytes -= count;
    state.credit += count;
    if (state.credit >= this.#limits.streamWindowBytes / 2 && !state.isRemoteEnded) {
      this.#windowUpdate(stream, state.credit);
      state.receiveWindow += state.credit;
      state.credit = 0;
    }
    if (!this.#limits.creditsOnReceipt) this.#creditConnection(count);
  }

  ping(): void {
    this.#out.frame(frameTypes.ping, 0, 0, pingPayload);
  }

  /**
   * Sends a preliminary GOAWAY for a graceful shutdown. Streams that the peer opens before `goAway` are still served
   * (RFC 9113 §6.8).
   */
  announceGoAway(): void {
    if (this.#isGoingAway || this.#error !== undefined) return;
    this.#out.numbers(frameTypes.goAway, 0, windowSizeMax, errorCodes.noError);
  }

  /** Tells the peer to open no more streams. Open streams continue. */
  goAway(): void {
    if (this.#isGoingAway || this.#error !== undefined) return;
    this.#isGoingAway = true;
    this.#out.numbers(frameTypes.goAway, 0, this.#lastTheirs, errorCodes.noError);
  }

  // --- Receiving

  receive(chunk: Uint8Array): void {
    if (this.#error !== undefined) return;
    this.#controlFrames = 0;
    try {
      this.#frames.read(chunk);
      if (this.#out.length > this.#limits.outputBytesMax) {
        throw new Http2Error(errorCodes.enhanceYourCalm, "the peer is not reading the responses that it requested");
      }
    } catch (error) {
      if (error instanceof Http2Error) this.#fail(error);
      else if (error instanceof HpackError) this.#fail(new Http2Error(errorCodes.compressionError, error.message));
      else throw error;
    }
  }

  #onFrame(type: number, flagBits: number, stream: number, payload: Uint8Array): void {
    if (!this.#hasSettings && type !== frameTypes.settings) {
      throw new Http2Error(errorCodes.protocolError, "the first frame is not SETTINGS");
    }
    if (this.#headerReader.isIncomplete && type !== frameTypes.continuation) {
      throw new Http2Error(errorCodes.protocolError, "a header block is interrupted");
    }
    if (
      (type === frameTypes.ping || type === frameTypes.settings) &&
      ++this.#controlFrames > this.#limits.controlFramesMax
    ) {
      throw new Http2Error(errorCodes.enhanceYourCalm, "a flood of PING or SETTINGS");
    }
    switch (type) {
      case frameTypes.data:
        this.#onData(stream, flagBits, payload);
        break;
      case frameTypes.headers:
        this.#onHeaders(stream, flagBits, payload);
        break;
      case frameTypes.continuation:
        this.#onHeadersComplete(this.#headerReader.continue(stream, flagBits, payload));
        break;
      case frameTypes.reset:
        this.#onReset(stream, payload);
        break;
      case frameTypes.settings:
        this.#onSettings(stream, flagBits, payload);
        break;
      case frameTypes.ping:
        this.#onPing(stream, flagBits, payload);
        break;
      case frameTypes.goAway:
        this.#onGoAway(stream, payload);
        break;
      case frameTypes.windowUpdate:
        this.#onWindowUpdate(stream, payload);
        break;
      case frameTypes.pushPromise:
        throw new Http2Error(errorCodes.protocolError, "server push is not enabled");
      case frameTypes.priority:
        checkPriority(stream, payload);
        break;
      default:
        // Frames of unknown types are ignored.
        break;
    }
  }

  #onData(id: number, flagBits: number, frame: Uint8Array): void {
    const stream = this.#streams.get(id);
    if (stream === undefined && this.#isIdle(id)) {
      throw new Http2Error(errorCodes.protocolError, "data on a stream that was not opened");
    }
    this.#receiveWindow -= frame.length;
    if (this.#receiveWindow < 0) throw new Http2Error(errorCodes.flowControlError, "more data than the window allows");
    if (stream === undefined || this.#limits.creditsOnReceipt) this.#creditConnection(frame.length);
    if (stream === undefined) return this.#checkClosed(id);
    stream.receiveWindow -= frame.length;
    stream.held += frame.length;
    this.#heldBytes += frame.length;
    if (stream.isRemoteEnded) return this.#streamError(stream, errorCodes.streamClosed);
    if (stream.receiveWindow < 0) return this.#streamError(stream, errorCodes.flowControlError);
    const payload = withoutPadding(frame, flagBits);
    const isEnd = (flagBits & frameFlags.endStream) !== 0;
    if (isEnd) stream.isRemoteEnded = true;
    this.consume(id, frame.length - payload.length);
    if (stream.isLocalEnded) stream.unwantedBytes += frame.length;
    this.#events.onData(id, payload, isEnd);
    if (stream.isLocalEnded) this.#endLocal(stream);
  }

  /** Handles a frame for a closed stream. */
  #checkClosed(id: number): void {
    if (id <= this.#lastForgotten || this.#recentlyReset.has(id)) return;
    throw new Http2Error(errorCodes.streamClosed, "a frame on a stream that the peer has closed");
  }

  #writeReset(id: number, code: number): void {
    this.#out.numbers(frameTypes.reset, id, code);
    if (this.#recentlyReset.add(id).size <= recentlyResetMax) return;
    const [oldest = 0] = this.#recentlyReset;
    this.#recentlyReset.delete(oldest);
    this.#lastForgotten = Math.max(this.#lastForgotten, oldest);
  }

  #onHeaders(stream: number, flagBits: number, frame: Uint8Array): void {
    if (stream === 0) throw new Http2Error(errorCodes.protocolError, "headers on stream 0");
    let payload = withoutPadding(frame, flagBits);
    if (flagBits & frameFlags.priority) {
      checkPriority(stream, payload.subarray(0, priorityBytes));
      payload = payload.subarray(priorityBytes);
    }
    this.#onHeadersComplete(this.#headerReader.begin(stream, flagBits, payload));
  }

  #onHeadersComplete(received: ReceivedHeaders | undefined): void {
    if (received === undefined) return;
    const { stream: id, headers, isEnd } = received;
    let stream = this.#streams.get(id);
    if (stream === undefined) {
      if (this.#role === "client" || !this.#isTheirs(id) || id <= this.#lastTheirs) {
        if (this.#isIdle(id)) throw new Http2Error(errorCodes.protocolError, "headers on a stream that was not opened");
        return this.#checkClosed(id);
      }
      this.#lastTheirs = id;
      if (this.#isGoingAway || this.#streams.size >= this.#limits.streamsMax) {
        return this.#writeReset(id, errorCodes.refusedStream);
      }
      stream = this.#addStream(id);
    } else if (stream.isRemoteEnded) {
      return this.#streamError(stream, errorCodes.streamClosed);
    }
    if (isEnd) stream.isRemoteEnded = true;
    this.#events.onHeaders(id, headers, isEnd);
    if (isEnd) this.#removeIfEnded(stream);
  }

  #onReset(id: number, payload: Uint8Array): void {
    expectSize(payload, 4);
    if (this.#isIdle(id)) throw new Http2Error(errorCodes.protocolError, "reset of a stream that was not opened");
    const stream = this.#streams.get(id);
    if (stream === undefined) return;
    this.#remove(stream);
    this.#events.onReset(id, uint32At(payload, 0));
  }

  #onSettings(stream: number, flagBits: number, payload: Uint8Array): void {
    if (stream !== 0) throw new Http2Error(errorCodes.protocolError, "SETTINGS on a stream other than 0");
    this.#hasSettings = true;
    if (flagBits & frameFlags.ack) return expectSize(payload, 0);
    if (payload.length % 6 !== 0) throw new Http2Error(errorCodes.frameSizeError, "SETTINGS with an invalid length");
    for (let at = 0; at < payload.length; at += 6) {
      this.#onSetting((payload[at]! << 8) | payload[at + 1]!, uint32At(payload, at + 2));
    }
    this.#out.frame(frameTypes.settings, frameFlags.ack, 0, nothing);
    this.#pumpAll();
  }

  #onSetting(id: number, value: number): void {
    switch (id) {
      case settingIds.maxConcurrentStreams:
        this.#peerStreamsMax = value;
        break;
      case settingIds.initialWindowSize:
        if (value > windowSizeMax) throw new Http2Error(errorCodes.flowControlError, "a window is too large");
        for (const stream of this.#streams.values()) stream.sendWindow += value - this.#peerWindow;
        this.#peerWindow = value;
        break;
      case settingIds.maxFrameSize:
        if (value < frameSizeDefault || value > 2 ** 24 - 1) {
          throw new Http2Error(errorCodes.protocolError, "MAX_FRAME_SIZE is out of range");
        }
        this.#peerFrameSize = value;
        break;
      case settingIds.headerTableSize:
        if (value < hpackTableBytesDefault) this.#headerWriter.stopIndexing();
        break;
      case settingIds.enablePush:
        if (value > 1) throw new Http2Error(errorCodes.protocolError, "ENABLE_PUSH is neither 0 nor 1");
        break;
      default:
        break;
    }
  }

  #onPing(stream: number, flagBits: number, payload: Uint8Array): void {
    if (stream !== 0) throw new Http2Error(errorCodes.protocolError, "a ping on a stream");
    expectSize(payload, 8);
    if (flagBits & frameFlags.ack) this.#events.onPong();
    else this.#out.frame(frameTypes.ping, frameFlags.ack, 0, payload);
  }

  #onGoAway(stream: number, payload: Uint8Array): void {
    if (stream !== 0 || payload.length < 8) throw new Http2Error(errorCodes.protocolError, "a malformed GOAWAY");
    this.#isGoingAway = true;
    const last = uint32At(payload, 0) & windowSizeMax;
    for (const each of [...this.#streams.values()]) {
      // The peer did not process streams after `last`, so their requests can be retried.
      if (this.#isTheirs(each.id) || each.id <= last) continue;
      this.#remove(each);
      this.#events.onReset(each.id, errorCodes.refusedStream);
    }
    this.#events.onGoAway();
  }

  #onWindowUpdate(id: number, payload: Uint8Array): void {
    expectSize(payload, 4);
    const increment = uint32At(payload, 0) & windowSizeMax;
    if (id === 0) {
      if (increment === 0) throw new Http2Error(errorCodes.protocolError, "WINDOW_UPDATE with an increment of 0");
      this.#sendWindow += increment;
      if (this.#sendWindow > windowSizeMax) throw new Http2Error(errorCodes.flowControlError, "a window is too large");
      return this.#pumpAll();
    }
    const stream = this.#streams.get(id);
    if (stream === undefined) {
      if (this.#isIdle(id))
        throw new Http2Error(errorCodes.protocolError, "WINDOW_UPDATE on a stream that was not opened");
      return;
    }
    if (increment === 0) return this.#streamError(stream, errorCodes.protocolError);
    stream.sendWindow += increment;
    if (stream.sendWindow > windowSizeMax) return this.#streamError(stream, errorCodes.flowControlError);
    this.#pump(stream);
  }

  // --- Streams

  #isTheirs(id: number): boolean {
    return (id % 2 === 1) === (this.#role === "server");
  }

  #isIdle(id: number): boolean {
    return id === 0 || (this.#isTheirs(id) ? id > this.#lastTheirs : id >= this.#nextOurs);
  }

  #addStream(id: number): Stream {
    const stream: Stream = {
      id,
      sendWindow: this.#peerWindow,
      receiveWindow: this.#limits.streamWindowBytes,
      held: 0,
      credit: 0,
      queue: new SendQueue(),
      ending: undefined,
      hasConstantEnding: false,
      isLocalEnded: false,
      isRemoteEnded: false,
      unwantedBytes: 0,
    };
    this.#streams.set(id, stream);
    return stream;
  }

  #streamError(stream: Stream, code: number): void {
    this.reset(stream.id, code);
    this.#events.onReset(stream.id, code);
  }

  #endLocal(stream: Stream): void {
    stream.isLocalEnded = true;
    if (this.#role === "server" && !stream.isRemoteEnded && stream.unwantedBytes >= this.#limits.unwantedBytesMax) {
      // The response is complete, so the rest of the request is not needed.
      if (stream.unwantedBytes > 0) this.#streamError(stream, errorCodes.noError);
      else this.reset(stream.id, errorCodes.noError);
    } else {
      this.#removeIfEnded(stream);
    }
  }

  #removeIfEnded(stream: Stream): void {
    if (stream.isLocalEnded && stream.isRemoteEnded) this.#remove(stream);
  }

  #remove(stream: Stream): void {
    if (!this.#streams.delete(stream.id)) return;
    this.#waiting.delete(stream);
    stream.queue.clear();
    stream.isLocalEnded = true;
    if (!this.#limits.creditsOnReceipt) this.#creditConnection(stream.held);
    this.#heldBytes -= stream.held;
    stream.held = 0;
  }

  #creditConnection(count: number): void {
    this.#credit += count;
    if (this.#credit < this.#limits.connectionWindowBytes / 2) return;
    this.#windowUpdate(0, this.#credit);
    this.#receiveWindow += this.#credit;
    this.#credit = 0;
  }

  #windowUpdate(stream: number, increment: number): void {
    if (increment > 0) this.#out.numbers(frameTypes.windowUpdate, stream, increment);
  }

  // --- Writing

  #writeHeaders(stream: number, headers: readonly Header[], isEnd: boolean, isConstant: boolean): void {
    this.#headerWriter.write(stream, headers, { isEnd, isConstant, frameSize: this.#peerFrameSize });
  }

  /** Sends queued data round-robin, one frame per stream. */
  #pumpAll(): void {
    while (this.#waiting.size > 0 && this.#canWriteData) {
      let hasWritten = false;
      for (const stream of [...this.#waiting]) {
        if (!this.#waiting.has(stream) || stream.sendWindow <= 0) continue;
        hasWritten = true;
        this.#pump(stream, this.#peerFrameSize);
        if (!this.#canWriteData) return;
      }
      if (!hasWritten) return;
    }
  }

  get #canWriteData(): boolean {
    return this.#sendWindow > 0 && this.#out.length < this.#limits.outputBytesHigh;
  }

  #pump(stream: Stream, bytesMax = Number.POSITIVE_INFINITY): void {
    const { id, queue } = stream;
    let left = bytesMax;
    while (queue.length > 0) {
      const sizeMax = Math.min(left, stream.sendWindow, this.#sendWindow);
      if (sizeMax <= 0 || !this.#canWriteData) {
        this.#waiting.add(stream);
        return;
      }
      const { chunk, at } = queue;
      const to = Math.min(chunk.length, at + sizeMax);
      const size = this.#out.data(id, { payload: chunk, from: at, to, sizeMax: this.#peerFrameSize });
      stream.sendWindow -= size;
      this.#sendWindow -= size;
      left -= size;
      queue.shift(size);
    }
    const hasWaited = this.#waiting.delete(stream);
    if (stream.isLocalEnded) return;
    if (stream.ending === "data") {
      this.#out.endData(id);
      this.#endLocal(stream);
    } else if (stream.ending !== undefined) {
      this.#writeHeaders(id, stream.ending, true, stream.hasConstantEnding);
      this.#endLocal(stream);
    } else if (hasWaited) {
      this.#events.onDrained(id);
    }
  }

  // --- Failure

  #fail(error: Http2Error): void {
    if (this.#error !== undefined) return;
    this.#error = error;
    this.#out.numbers(frameTypes.goAway, 0, this.#lastTheirs, error.code);
    this.#streams.clear();
    this.#waiting.clear();
    this.#events.onError(error);
  }
}

const nothing = new Uint8Array(0);
const recentlyResetMax = 256;
const priorityBytes = 5;
const pingPayload = new Uint8Array(8);

function withoutPadding(frame: Uint8Array, flagBits: number): Uint8Array {
  if (!(flagBits & frameFlags.padded)) return frame;
  const padding = frame[0];
  if (padding === undefined || padding >= frame.length) {
    throw new Http2Error(errorCodes.protocolError, "the padding is longer than the frame");
  }
  return frame.subarray(1, frame.length - padding);
}

/** Priorities have no effect, but must be well-formed (RFC 9113 §6.3). */
function checkPriority(stream: number, payload: Uint8Array): void {
  expectSize(payload, priorityBytes);
  if (stream === 0 || (uint32At(payload, 0) & windowSizeMax) === stream) {
    throw new Http2Error(errorCodes.protocolError, "a priority for stream 0, or a stream that depends on itself");
  }
}

function expectSize(payload: Uint8Array, size: number): void {
  if (payload.length !== size) throw new Http2Error(errorCodes.frameSizeError, "a frame of the wrong size");
}
