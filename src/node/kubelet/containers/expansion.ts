/** Expands `$(NAME)` in commands, arguments, environment variables and subPathExpr. */
import { ContainerConfigError } from "./container-config-error.ts";

const referencePattern = /\$\$|\$\(([^)]*)\)/g;
/** `textLengthMax` is the kernel's limit for one argument or variable (MAX_ARG_STRLEN). */
const textLengthMax = 128 * 1024;
/** `totalLengthMax` is the kernel's limit for all of them together, with a stack of 8 MiB. */
const totalLengthMax = 2 * 1024 * 1024;

/**
 * Expands the texts of one container. Variables may refer to each other, so a few hundred bytes can stand for gigabytes: the
 * limits of execve(2) are checked while a text grows.
 */
export class Expander {
  #left = totalLengthMax;

  /** References to unknown names are left as they are. `$$` stands for one `$`. Throws ContainerConfigError. */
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

  /** Counts a text that needs no expansion. */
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
export function referencesIn(text: string): readonly string[] {
  return [...matchesIn(text)].flatMap(([, name]) => (name === undefined ? [] : [name]));
}

/** Stops at the last `)`. After it, each `$(` would scan the rest of the text, which takes quadratic time. */
const matchesIn = (text: string) => text.slice(0, text.lastIndexOf(")") + 1).matchAll(referencePattern);
