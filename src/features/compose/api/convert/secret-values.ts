/**
 * Keeps a service's variables out of its pod template, which viewers can read. That includes the words of a command that
 * contain a variable, as in `redis-server --requirepass ${PASSWORD}`.
 */
import { encodeSecretText, escapeEnvReferences } from "#api/application/index.ts";
import type { Manifest } from "#api/index.ts";
import type { Secret } from "#api/types/core.v1.ts";
import { shortHash } from "../names.ts";
import { configMetadata, type ServiceContext } from "./context.ts";

export class SecretValues {
  readonly #context: ServiceContext;
  readonly #entries: (readonly [name: string, value: string])[];

  constructor(context: ServiceContext, environment: readonly (readonly [name: string, value: string])[]) {
    this.#context = context;
    this.#entries = [...environment];
  }

  /** Returns the name of a new variable for the value. `use` must not be secret. */
  add(use: unknown, value: string): string {
    const name = `KUBUN_VALUE_${shortHash(use).toUpperCase()}`;
    this.#entries.push([name, value]);
    return name;
  }

  /** For a container's command or arguments, in which the kubelet expands `$(NAME)`. */
  expanded(key: string, words: readonly string[] | null | undefined): string[] | undefined {
    const literals = words ? this.#literalsOf(words) : undefined;
    return literals?.map((literal, index) =>
      literal === undefined ? `$(${this.add([key, literals, index], words![index]!)})` : escapeEnvReferences(literal),
    );
  }

  /** For a probe or hook, in which only a shell can expand a variable. */
  executed(key: string, words: readonly string[], { isScript }: { readonly isScript: boolean }): string[] {
    const { templates, notes, at } = this.#context;
    const template = templates.get(JSON.stringify(words));
    if (isScript) {
      const [script = "", ...rest] = words;
      const isLiteral = this.#literalsOf([script])[0] !== undefined;
      return ["/bin/sh", "-c", isLiteral ? script : `eval "$${this.add(key, script)}"`, ...rest];
    }
    const name = /\$\{?(\w*(PASS|SECRET|TOKEN|KEY)\w*)/i.exec(template?.join() ?? "")?.[1];
    if (name)
      notes.warn(
        at(key),
        `users who may view pods can read ${name} here; put it into environment, and use $$${name} in a shell command`,
      );
    return [...words];
  }

  /** Replaces the words that contain a variable with undefined. */
  #literalsOf(words: readonly string[]): readonly (string | undefined)[] {
    const template = this.#context.templates.get(JSON.stringify(words)) ?? words;
    return words.map((word) => (template.includes(word) ? word : undefined));
  }

  /** Returns undefined if there are no values. */
  toSecret(): Manifest<Secret> | undefined {
    if (this.#entries.length === 0) return undefined;
    // The order of a user's env file must not change the name of the Secret.
    const sorted = this.#entries.toSorted(([a], [b]) => (a < b ? -1 : 1));
    const data = Object.fromEntries(sorted.map(([name, value]) => [name, encodeSecretText(value)]));
    return { apiVersion: "v1", kind: "Secret", ...configMetadata(this.#context, "env", data, ""), data };
  }
}
