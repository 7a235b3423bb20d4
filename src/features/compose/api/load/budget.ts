/**
 * Limits the work of loading a project. Aliases, variables, `include` and `extends` all repeat values, so a few lines
 * could otherwise exhaust memory. Every repetition counts.
 */
import { decodeText } from "#lib/base/index.ts";
import { type ProjectFileSystem, composeFileBytesMax } from "../model.ts";
import { orComposeError, TooLargeError } from "../diagnostics.ts";

const readsMax = 10_000;
const bytesMax = 32 * 2 ** 20;

/** All methods throw TooLargeError when a limit is exceeded. */
export class LoadBudget {
  #reads = 0;
  #bytes = 0;

  /** Returns undefined if there is no such file. */
  read(files: ProjectFileSystem, path: string): string | undefined {
    this.countRead(path);
    const content = files.read(path);
    if (content === undefined) return undefined;
    if (content.length > composeFileBytesMax)
      throw new TooLargeError(`${path} is larger than ${composeFileBytesMax / 2 ** 20} MiB`);
    this.spend(content.length, path);
    return orComposeError(() => decodeText(content, path));
  }

  countRead(path: string): void {
    if (++this.#reads > readsMax)
      throw new TooLargeError(`with ${path}, the project reads files more than ${readsMax} times`);
  }

  /** `cause` is used in the error message. */
  spend(bytes: number, cause: string): void {
    this.#bytes += bytes;
    if (this.#bytes > bytesMax)
      throw new TooLargeError(`with ${cause}, the project grows to more than ${bytesMax / 2 ** 20} MiB`);
  }
}
