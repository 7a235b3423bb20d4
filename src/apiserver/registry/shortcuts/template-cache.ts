/**
 * Pods are created by the thousand from one template and differ only in their names. Admission, defaulting, strategy
 * and validation give the same result for each until one of admission's inputs changes. So the first result is cached
 * and later pods are copied from it. Each has its own name, UID and timestamps, and shares everything else, both in
 * memory and as bytes.
 */
import { formatTime, type KubeObject } from "#api/index.ts";
import { concatBytes, type DeepReadonly, type Random } from "#lib/base/index.ts";
import { Cache } from "#lib/cache/index.ts";
import type { UserInfo } from "../../types.ts";
import { generateName } from "../generate-name.ts";
import { encodeStoredObject, encodeText } from "../stored.ts";
import { cacheDecodedObject } from "./shared-objects.ts";

/** Names that cause no error or warning anywhere a pod's name is used. */
const plainName = /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/;

export interface EncodedObject {
  readonly object: KubeObject;
  readonly value: Uint8Array;
}

/** The parts shared by all copies made within one second. */
interface CommonParts {
  readonly time: string;
  readonly metadata: KubeObject["metadata"];
  /** The stored bytes after name and UID. */
  readonly tail: Uint8Array;
}

/** The first object created from a template, as stored. */
class CreatedObject {
  readonly #object: KubeObject;
  readonly #head: string;
  #common: CommonParts | undefined;

  constructor(object: KubeObject) {
    this.#object = object;
    const { apiVersion, kind } = object;
    this.#head = `{"apiVersion":${JSON.stringify(apiVersion)},"kind":${JSON.stringify(kind)},"metadata":{`;
  }

  copy({ name, uid, nowMs }: { readonly name: string; readonly uid: string; readonly nowMs: number }): EncodedObject {
    const { metadata, tail } = this.#commonAt(formatTime(nowMs));
    const object = { ...this.#object, metadata: { name, uid, ...metadata } };
    const value = concatBytes([encodeText(`${this.#head}"name":"${name}","uid":"${uid}",`), tail]);
    cacheDecodedObject(value, object);
    return { object, value };
  }

  #commonAt(time: string): CommonParts {
    if (this.#common?.time === time) return this.#common;
    const { name: _n, uid: _u, resourceVersion: _r, managedFields, ...rest } = this.#object.metadata;
    const owners = managedFields && { managedFields: managedFields.map((entry) => ({ ...entry, time })) };
    const metadata = { ...rest, creationTimestamp: time, ...owners };
    const tail = encodeStoredObject({ ...this.#object, metadata }).subarray(this.#head.length);
    return (this.#common = { time, metadata, tail });
  }
}

/** Identifies a template by its content as sent, its sender and its request path. */
export interface TemplateKey {
  readonly text: string;
  /** The value of `changes` before admission ran. */
  readonly changes: number;
}

export interface TemplateCreator {
  readonly user: UserInfo;
  readonly manager: string;
}

export class TemplateCache {
  readonly #random: Random;
  readonly #changes: () => number;
  readonly #created = new Cache<string, { readonly first: CreatedObject; readonly changes: number }>({
    name: "object-templates",
    bytesMax: 12 * 1024 * 1024,
    ageMs: 5 * 60_000,
    bytesOf: (_, text) => 4_000 + 2 * text.length,
  });

  /** `changes` returns a different number whenever admission could decide differently. */
  constructor(random: Random, changes: () => number) {
    this.#random = random;
    this.#changes = changes;
  }

  keyOf(path: string, { metadata, ...rest }: UnvalidatedObject, { user, manager }: TemplateCreator): TemplateKey {
    const { name: _, ...meta } = metadata ?? {};
    const text = JSON.stringify([path, user.username, user.groups, manager, meta, rest]);
    return { text, changes: this.#changes() };
  }

  /** Returns undefined if the template is not cached, or if the name could cause an error or a warning. */
  copy({ text, changes }: TemplateKey, sent: SentMetadata, nowMs: number): EncodedObject | undefined {
    const known = this.#created.get(text);
    if (known?.changes !== changes) return undefined;
    const { name, generateName: prefix } = sent;
    const own = !name && typeof prefix === "string" && prefix !== "" ? generateName(prefix, this.#random) : name;
    if (typeof own !== "string" || !plainName.test(own)) return undefined;
    return known.first.copy({ name: own, uid: this.#random.uuid(), nowMs });
  }

  /** `object` is what was created from the template. */
  keep({ text, changes }: TemplateKey, object: DeepReadonly<KubeObject>): void {
    const first = new CreatedObject(object as KubeObject);
    this.#created.set(text, { first, changes });
  }
}

/** An unvalidated object as sent by a client. */
export interface UnvalidatedObject {
  readonly metadata?: SentMetadata;
}

interface SentMetadata {
  readonly name?: unknown;
  readonly generateName?: unknown;
  readonly managedFields?: unknown;
}
