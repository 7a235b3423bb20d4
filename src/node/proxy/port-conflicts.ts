/**
 * Tracks and retries Service ports that could not be opened because another process uses them. Other Services keep
 * working.
 */
import type { ComponentProblem } from "#api/problems/index.ts";
import { errorMessage, type Logger } from "#lib/base/index.ts";

interface Attempt {
  /** Description for messages, such as `the node port 30080/TCP of default/web`. */
  readonly port: string;
  readonly open: () => Promise<void> | void;
}

export class PortConflicts {
  readonly #log: Logger;
  readonly #alternative: string;
  readonly #failed = new Map<string, Attempt & { readonly problem: ComponentProblem }>();

  /** `alternative` is the remedy to suggest if the other process must keep the port. */
  constructor(log: Logger, alternative = "give the Service another port") {
    this.#alternative = alternative;
    this.#log = log;
  }

  get problems(): readonly ComponentProblem[] {
    return Array.from(this.#failed.values(), ({ problem }) => problem);
  }

  /** Never rejects. A failed attempt is retried by `tryAgain` until its key is passed to `forget`. */
  async attempt(key: string, { port, open }: Attempt): Promise<void> {
    this.#failed.delete(key);
    try {
      const opening = open();
      if (opening !== undefined) await opening;
    } catch (error) {
      const problem: ComponentProblem = {
        code: "PortUnavailable",
        detail: `${port} cannot be opened: ${errorMessage(error)}`,
        remedy: `Stop the process that uses it, or ${this.#alternative}.`,
      };
      this.#failed.set(key, { port, open, problem });
      this.#log.warn(`failed to open ${port}`, { error });
    }
  }

  forget(isUnwanted: (key: string) => boolean): void {
    for (const key of this.#failed.keys()) if (isUnwanted(key)) this.#failed.delete(key);
  }

  async tryAgain(): Promise<void> {
    for (const [key, attempt] of [...this.#failed])
      if (this.#failed.get(key) === attempt) await this.attempt(key, attempt);
  }
}
