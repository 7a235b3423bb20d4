import type { Header, InterimResponseHead, ResponseHead, ServerStream } from "./message.ts";

/** The methods of `ServerStream`, on a connection that serves several exchanges. */
interface ExchangeOwner<Exchange> {
  isFull(exchange: Exchange): boolean;
  respond(exchange: Exchange, head: ResponseHead): void;
  inform(exchange: Exchange, head: InterimResponseHead): void;
  write(exchange: Exchange, bytes: Uint8Array): void;
  end(exchange: Exchange, trailers: readonly Header[]): void;
  abort(exchange: Exchange): void;
  consume(exchange: Exchange, count: number): void;
}

/** The stream of one exchange. It costs one small object, where closures would cost one for each method. */
export class ExchangeStream<Exchange> implements ServerStream {
  readonly #connection: ExchangeOwner<Exchange>;
  readonly #exchange: Exchange;

  constructor(connection: ExchangeOwner<Exchange>, exchange: Exchange) {
    this.#connection = connection;
    this.#exchange = exchange;
  }

  get isFull(): boolean {
    return this.#connection.isFull(this.#exchange);
  }

  respond(head: ResponseHead): void {
    this.#connection.respond(this.#exchange, head);
  }

  inform(head: InterimResponseHead): void {
    this.#connection.inform(this.#exchange, head);
  }

  write(bytes: Uint8Array): void {
    this.#connection.write(this.#exchange, bytes);
  }

  end(trailers: readonly Header[] = []): void {
    this.#connection.end(this.#exchange, trailers);
  }

  abort(): void {
    this.#connection.abort(this.#exchange);
  }

  consume(count: number): void {
    this.#connection.consume(this.#exchange, count);
  }
}
