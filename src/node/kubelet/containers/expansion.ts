/** Expands `$(NAME)` in commands, arguments, environment variables and subPathExpr. */
import { ContainerConfigError } from "./container-config-error.ts";

const referencePattern = /\$\$|\$\(([^)]*)\)/g;
/** The kernel's limit for one argument or variable (MAX_ARG_STRLEN). */
const textLengthMax = 128 * 1024;
/** The kernel's limit for all arguments and variables together, with an 8 MiB stack. */
const totalLengthMax = 2 * 1024 * 1024;

/**
 * Expands the strings of one container. Variables can refer to each other, so a few hundred bytes can expand to
 * gigabytes. The execve(2) limits are therefore checked during expansion.
 */
export class VariableExpander {
  #left = totalLengthMax;

  /**
   * Leaves references to unknown names unchanged, and replaces `$$` with `$`.
   *
   * @throws ContainerConfigError if a size limit is exceeded
   */
  expand(text: string, lookup: (name: string) => string | undefined): string {
    const parts: string[] = [];
    let length = 0;
    const add = (part: string): void => {
      length += part.length;
      this.#check(length);
      parts.push(part);
    };
    let end = 0;
    for (const match of matchesIn(text)) {
      add(text.slice(end, match.index));
      add(match[0] === "$$" ? "$" : (lookup(match[1]!) ?? match[0]));
      end = match.index + match[0].length;
    }
    add(text.slice(end).replaceAll("$$", () => "$"));
    return this.take(parts.join(""));
  }

  /** Charges a string against the size limits without expanding it. */
  take(text: string): string {
    this.#check(text.length);
    this.#left -= text.length;
    return text;
  }

  #check(length: number): void {
    if (length > Math.min(textLengthMax, this.#left)) throw new ContainerConfigError("argument list too long");
  }
}

/** Returns the names that `text` refers to. */
export function findVariableReferences(text: string): readonly string[] {
  return [...matchesIn(text)].flatMap(([, name]) => (name === undefined ? [] : [name]));
}

/** Stops at the last `)`. After that point, each `$(` would scan the rest of the text, which takes quadratic time. */
const matchesIn = (text: string) => text.slice(0, text.lastIndexOf(")") + 1).matchAll(referencePattern);
