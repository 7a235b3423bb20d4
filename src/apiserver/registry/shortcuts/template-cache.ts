/**
 * Pods are created by the thousand from one template and differ in their names. Admission, defaults, strategy and
 * validation would make of each what they made of the first, until something changes that admission looks at. So the
 * first result is kept, and the next pods are copies of it: name, uid and time are their own, everything else is
 * shared, in memory and as bytes.
 */
import { formatTime, type KubeObject } from "#api/index.ts";
import { concatBytes, type DeepReadonly, type Random } from "#lib/base/index.ts";
import { Cache } from "#lib/cache/index.ts";
import type { UserInfo } from "../../types.ts";
import { generateName } from "../generate-name.ts";
import { encodeStored, encodeText } from "../stored.ts";
import { rememberDecoded } from "./shared-objects.ts";

/** These names break no rule and cause no warning wherever the name of a pod is used. */
const plainName = /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/;

export interface EncodedObject {
  readonly object: KubeObject;
  readonly value: Uint8Array;
}

/** `CommonParts` holds what all copies that are made within one second have in common. */
interface CommonParts {
  readonly time: string;
  readonly metadata: KubeObject["metadata"];
  /** `tail` is the stored bytes that follow name and uid. */
  readonly tail: Uint8Array;
}

/** A CreatedObject is the first object of a template, as it was stored. */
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
    rememberDecoded(value, object);
    return { object, value };
  }

  #commonAt(time: string): CommonParts {
    if (this.#common?.time === time) return this.#common;
    const { name: _n, uid: _u, resourceVersion: _r, managedFields, ...rest } = this.#object.metadata;
    const owners = managedFields && { managedFields: managedFields.map((entry) => ({ ...entry, time })) };
    const metadata = { ...rest, creationTimestamp: time, ...owners };
    const tail = encodeStored({ ...this.#object, metadata }).subarray(this.#head.length);
    return (this.#common = { time, metadata, tail });
  }
}

/** Identifies a template as it was sent, by whom, and where to. */
export interface TemplateKey {
  readonly text: string;
  /** The number of `changes` before admission was asked. */
  readonly changes: number;
}

export interface Creator {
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

  /** `changes` returns another number whenever admission might decide differently. */
  constructor(random: Random, changes: () => number) {
    this.#random = random;
    this.#changes = changes;
  }

  keyOf(path: string, { metadata, ...rest }: SentObject, { user, manager }: Creator): TemplateKey {
    const { name: _, ...meta } = metadata ?? {};
    const text = JSON.stringify([path, user.username, user.groups, manager, meta, rest]);
    return { text, changes: this.#changes() };
  }

  /** Returns undefined where the template is not known, or where the name may need an error or a warning. */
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

/** A SentObject is an object as a client sent it, not yet checked. */
export interface SentObject {
  readonly metadata?: SentMetadata;
}

interface SentMetadata {
  readonly name?: unknown;
  readonly generateName?: unknown;
  readonly managedFields?: unknown;
}
