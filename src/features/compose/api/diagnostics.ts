/** Collects errors and warnings about a Compose file, each with its file and line. */
import { TextError } from "#lib/base/index.ts";
import type { YamlPath } from "./model.ts";

/** An error that the user can fix. Its message has one line per problem. */
export class ComposeError extends Error {
  override readonly name = "ComposeError";
}

/** Aborts loading immediately, because every later step would fail the same way. */
export class TooLargeError extends ComposeError {}

/** The command line names a service that the files do not define. */
export class UnknownServiceError extends ComposeError {}

/** Returns a location such as `compose.yaml:12`, or undefined if no file contains the path. */
export type SourceLocator = (path: YamlPath) => string | undefined;

/** Collects all problems, so that the user sees them together. */
export class Diagnostics {
  readonly #locate: SourceLocator;
  readonly #warnings: Set<string>;
  readonly #errors = new Set<string>();

  /** Warnings are added to `warnings`, which several instances may share. */
  constructor(locate: SourceLocator, warnings = new Set<string>()) {
    this.#locate = locate;
    this.#warnings = warnings;
  }

  get warnings(): readonly string[] {
    return [...this.#warnings];
  }

  get hasErrors(): boolean {
    return this.#errors.size > 0;
  }

  warn(path: YamlPath, text: string): void {
    this.#warnings.add(this.#describe(path, text));
  }

  reject(path: YamlPath, text: string): undefined {
    this.#errors.add(this.#describe(path, text));
    return undefined;
  }

  /**
   * Returns the result of `work`. If `work` throws a ComposeError, records the error at `path` and returns undefined.
   */
  attempt<T>(path: YamlPath, work: () => T): T | undefined {
    try {
      return work();
    } catch (error) {
      if (error instanceof ComposeError && !(error instanceof TooLargeError)) return this.reject(path, error.message);
      throw error;
    }
  }

  /** Throws ComposeError if any errors were recorded. */
  check(): void {
    if (this.hasErrors) throw new ComposeError([...this.#errors].join("\n"));
  }

  /** Returns a location such as `compose.yaml:12`. */
  locate(path: YamlPath): string | undefined {
    return this.#locate(path);
  }

  #describe(path: YamlPath, text: string): string {
    const steps = path.map((step) => (typeof step === "number" ? `[${step}]` : `.${step}`));
    return [this.#locate(path), steps.join("").slice(1), text].filter(Boolean).join(": ");
  }
}

export function orComposeError<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw error instanceof TextError ? new ComposeError(error.message) : error;
  }
}
