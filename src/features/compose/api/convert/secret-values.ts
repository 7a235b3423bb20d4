/**
 * Keeps a service's variables out of its pod template, which viewers can read. That includes the words of a command that
 * contain a variable, as in `redis-server --requirepass ${PASSWORD}`, or what looks like a password.
 */
import { encodeSecretText, escapeEnvReferences, hasLiteralPassword } from "#api/application/index.ts";
import type { Manifest } from "#api/index.ts";
import type { Secret } from "#api/types/core.v1.ts";
import { contentHashOf, hiddenWordPrefix } from "#features/releases/api/index.ts";
import { shellQuoteIfNeeded } from "#lib/base/index.ts";
import { configMetadata, type ServiceContext } from "./context.ts";

export class SecretValues {
  readonly #context: ServiceContext;
  readonly #entries: (readonly [name: string, value: string])[];

  constructor(context: ServiceContext, environment: readonly (readonly [name: string, value: string])[]) {
    this.#context = context;
    this.#entries = [...environment];
  }

  /** Returns the name of a new variable for the value. A rollback with the current variables matches them by `use`. */
  add(use: unknown, value: string): string {
    const { settings } = this.#context.target;
    const name = `${hiddenWordPrefix}${settings ? contentHashOf(settings.key, use).toUpperCase() : this.#entries.length}`;
    this.#entries.push([name, value]);
    return name;
  }

  /** For a container's command or arguments, in which the kubelet expands `$(NAME)`. */
  expanded(words: readonly string[] | null | undefined): string[] | undefined {
    return words ? this.#hide(words, (name) => `$(${name})`, escapeEnvReferences) : undefined;
  }

  /** For a health check's script. */
  script([script = "", ...rest]: readonly string[]): string[] {
    return ["/bin/sh", "-c", ...this.#hide([script], (name) => `eval "$${name}"`, String), ...rest];
  }

  /**
   * For a probe or hook. Only a shell can expand a variable there, which an image may lack. So a port or a name stays, if
   * it is a number or a plain word, and is not stored.
   */
  executed(words: readonly string[]): string[] {
    const { templates, isStored } = this.#context;
    const template = templates.get(JSON.stringify(words)) ?? words;
    const variables = template === words ? "" : template.join(" ").replaceAll("$$", "");
    const names = Array.from(variables.matchAll(/\$\{?(\w+)/g), ([, name]) => name!);
    const isPublic = (name: string) => /(^|_)(PORT|HOST|USER|NAME|DB|DATABASE|PATH)$/i.test(name) && !isStored(name);
    const symbolsOf = (text: string) => text.replaceAll(/[\w.$-]/g, "");
    const isPlain = symbolsOf(variables.replaceAll(/\$\{[^}]*\}/g, "")) === symbolsOf(words.join(" "));
    if (!words.some(hasLiteralPassword) && (names.length === 0 || (isPlain && names.every(isPublic))))
      return [...words];
    return ["/bin/sh", "-c", `exec ${this.#hide(words, (name) => `"$${name}"`, shellQuoteIfNeeded).join(" ")}`];
  }

  #hide(words: readonly string[], reference: (name: string) => string, literal: (word: string) => string): string[] {
    const template = this.#context.templates.get(JSON.stringify(words)) ?? words;
    const useAt = (index: number) => (template.length === words.length ? [template[index]] : [template, index]);
    const isLiteral = (word: string, index: number) =>
      template.includes(word) && !hasLiteralPassword(word, index, words);
    return words.map((word, index) =>
      isLiteral(word, index) ? literal(word) : reference(this.add(useAt(index), word)),
    );
  }

  /** Returns undefined if there are no values. */
  toSecret(): Manifest<Secret> | undefined {
    if (this.#entries.length === 0) return undefined;
    const data = Object.fromEntries(this.#entries.map(([name, value]) => [name, encodeSecretText(value)]));
    return { apiVersion: "v1", kind: "Secret", ...configMetadata(this.#context, "env", data, ""), data };
  }
}

/**
 * Returns the service's labels, with a keyed hash for each value that contains a variable, as in
 * `homepage.widget.key=${API_KEY}`. A name with a prefix is meant for a Kubernetes tool, which needs the value.
 */
export function visibleLabelsOf({ service, templates, target: { settings } }: ServiceContext): Record<string, string> {
  const entries = Object.entries({ ...service.deploy?.labels, ...service.labels }).map(([name, value]) => {
    const hasVariable = [value, `${name}=${value}`].some((text) => templates.has(JSON.stringify([text])));
    if (!hasVariable || name.includes("/")) return [name, value];
    return [name, settings ? `hidden-${contentHashOf(settings.key, value)}` : "hidden"];
  });
  return Object.fromEntries(entries) as Record<string, string>;
}
