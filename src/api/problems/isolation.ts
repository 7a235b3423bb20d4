import { errorMessage } from "#lib/base/index.ts";
import type { ObjectMeta } from "../types/meta.v1.ts";

type IsVisible = (namespace: string | undefined) => boolean;

/** Keeps an object on which a rule throws from hiding the problems of other namespaces. */
export class NamespaceIsolation<State extends object> {
  /** Error messages by namespace. The key is undefined if no single namespace is the cause. */
  readonly failures = new Map<string | undefined, string>();
  readonly #state: State;

  constructor(state: State) {
    this.#state = state;
  }

  /** If `work` throws, repeats it without the namespaces that make it throw. Returns undefined if that does not help. */
  run<T extends object>(work: (state: State, isVisible: IsVisible) => T): T | undefined {
    try {
      return work(this.#state, () => true);
    } catch {
      const attempt = (namespaces: readonly (string | undefined)[], blamed?: string): T | undefined => {
        const visible = new Set([undefined, ...namespaces]);
        const isVisible: IsVisible = (namespace) => visible.has(namespace);
        try {
          return work(this.#only(isVisible), isVisible);
        } catch (error) {
          this.failures.set(blamed, errorMessage(error));
          return undefined;
        }
      };
      const all = [...new Set(Object.values(this.#state).flat().map(namespaceOf))];
      return attempt([]) && attempt(all.filter((each) => attempt([each], each)));
    }
  }

  #only(isVisible: IsVisible): State {
    const entries = Object.entries(this.#state).map(([key, value]) => [
      key,
      Array.isArray(value) ? value.filter((each) => isVisible(namespaceOf(each))) : value,
    ]);
    return Object.fromEntries(entries) as State;
  }
}

const namespaceOf = (item?: { readonly metadata?: ObjectMeta }) => item?.metadata?.namespace;
