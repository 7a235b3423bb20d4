/** A running server's certificates. They are replaced at runtime, so components subscribe to changes. */
import { type Cancel, equalJson } from "#lib/base/index.ts";
import type { ClusterPki } from "#lib/pki/index.ts";

type Field = keyof ClusterPki;

export class DynamicCertificates {
  /** The fields of `pki` change, so read them when they are used. */
  readonly pki: ClusterPki;
  /** The CAs that are no longer trusted, in PEM. Also changes at runtime. */
  readonly replaced = new Set<string>();
  /** Number of failed renewals since the node started. */
  failedRenewals = 0;
  readonly #followers = new Set<{ readonly fields: readonly Field[]; readonly onChange: () => void }>();

  #last: Promise<unknown> = Promise.resolve();

  constructor(pki: ClusterPki) {
    this.pki = pki;
  }

  /** Runs `work` after all earlier work, because all of it writes the same files. */
  exclusively<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#last.then(work);
    this.#last = result.catch(() => undefined);
    return result;
  }

  /** Calls `onChange` after each change of one of these fields. */
  readonly follow = (fields: readonly Field[], onChange: () => void): Cancel => {
    const follower = { fields, onChange };
    this.#followers.add(follower);
    return () => void this.#followers.delete(follower);
  };

  replace(next: ClusterPki): void {
    const changed = (Object.keys(next) as Field[]).filter((field) => !equalJson(next[field], this.pki[field]));
    if (changed.length === 0) return;
    // Unchanged fields keep their object identity, which others use as a cache key.
    Object.assign(this.pki, Object.fromEntries(changed.map((field) => [field, next[field]])));
    for (const { fields, onChange } of this.#followers) if (fields.some((each) => changed.includes(each))) onChange();
  }
}
