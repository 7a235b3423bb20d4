/**
 * Typed calls between threads or processes. birpc matches replies to calls, and this module adds errors that keep their
 * name and a channel that closes with a reason.
 */
import { type BirpcReturn, createBirpc } from "birpc";

/** The functions that one side exposes. Arguments and results must be structured-cloneable. */
export type RpcFunctions<T> = { readonly [Name in keyof T]: (...parameters: never[]) => unknown };

export interface RpcChannelOptions {
  /** Sends a message to the other side, which passes it to `RpcChannel.receive`. */
  readonly post: (message: unknown) => void;
  /** Functions that the other side may call. Calls start in the order in which they were made. */
  readonly functions?: object;
}

/** One end of a channel. `Remote` is the type of the other end's `functions`. */
export class RpcChannel<Remote extends RpcFunctions<Remote> = object> {
  readonly #rpc: BirpcReturn<Record<string, AnyFunction>, object, false>;
  #onMessage: (message: unknown) => void = () => {};
  #closedBy: Error | undefined;

  constructor({ post, functions = {} }: RpcChannelOptions) {
    this.#rpc = createBirpc<Record<string, AnyFunction>, object, false>(functions, {
      post: (message) => {
        if (this.#closedBy === undefined) post(message);
      },
      on: (onMessage) => {
        this.#onMessage = onMessage;
      },
      resolver: (name, found) => withSendableErrors(name, found as AnyFunction | undefined, functions),
      // birpc passes a name only if a reply could not be posted. It then replies with the error, instead of throwing it.
      onGeneralError: (_error, name) => name !== undefined,
      proxify: false,
      timeout: -1,
    });
  }

  /**
   * Calls a function on the other side, with no timeout. If it throws, the promise rejects with an `Error` that has the
   * same name, message and stack. The class and other fields are lost.
   */
  async call<Name extends keyof Remote & string>(
    name: Name,
    ...parameters: Parameters<Remote[Name]>
  ): Promise<Awaited<ReturnType<Remote[Name]>>> {
    if (this.#closedBy !== undefined) throw this.#closedBy;
    try {
      return (await this.#rpc.$call(name, ...parameters)) as Awaited<ReturnType<Remote[Name]>>;
    } catch (error) {
      throw error instanceof Error ? error : fromSent(error as SentError);
    }
  }

  /** Handles a message posted by the other side. */
  receive(message: unknown): void {
    if (this.#closedBy === undefined) this.#onMessage(message);
  }

  /**
   * Rejects pending and future calls with `error`, and stops posting. Future calls get the error from the first
   * `close`.
   */
  close(error: Error): void {
    this.#closedBy ??= error;
    void this.#rpc.$rejectPendingCalls(({ reject }) => reject(error));
  }
}

type AnyFunction = (...parameters: unknown[]) => unknown;

/** A structured clone of an `Error` keeps only the names of the built-in classes. */
interface SentError {
  readonly name: string;
  readonly message: string;
  readonly stack: string | undefined;
}

function withSendableErrors(name: string, found: AnyFunction | undefined, owner: object): AnyFunction {
  return async (...parameters) => {
    try {
      if (found === undefined) throw new Error(`the other side of the channel has no function "${name}"`);
      return await found.apply(owner, parameters);
    } catch (error) {
      throw toSent(error);
    }
  };
}

function toSent(error: unknown): SentError {
  if (!(error instanceof Error)) return { name: "Error", message: String(error), stack: undefined };
  return { name: error.name, message: error.message, stack: error.stack };
}

function fromSent({ name, message, stack }: SentError): Error {
  const error = new Error(message);
  error.name = name;
  if (stack !== undefined) error.stack = stack;
  return error;
}
