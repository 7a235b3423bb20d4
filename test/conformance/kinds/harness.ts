/** Applies the defaults, validation and columns of a kind to an object, in the same order as the API server. */
import { formatFieldError, validateForCreate, validateForStatusUpdate, validateForUpdate } from "#api/index.ts";
import type { KubeObject, ResourceDefinition } from "#api/index.ts";

export const nowMs = Date.UTC(2026, 10, 22, 10, 0, 0);
const context = { nowMs, username: "tester", groups: ["testers"] };

// Tests create invalid objects, which the types do not allow.
// oxlint-disable-next-line typescript/no-explicit-any
export type UntypedJson = any;
type Change = (object: UntypedJson) => void;

export class KindTester {
  readonly resource: ResourceDefinition;
  readonly #valid: object;

  constructor(resource: ResourceDefinition, valid: object) {
    this.resource = resource;
    this.#valid = valid;
  }

  /** Returns the object as stored after creation, with defaults, status and generation. */
  created(change: Change = () => {}): UntypedJson {
    const object = structuredClone(this.#valid) as UntypedJson;
    change(object);
    this.resource.defaults?.(object);
    this.resource.prepareForCreate?.(object, context);
    object.metadata.uid ??= "uid-1";
    object.metadata.resourceVersion ??= "1";
    return object;
  }

  /** Returns the errors from creating the valid object with `change` applied. */
  create(change: Change = () => {}): string[] {
    return validateForCreate(this.resource, this.created(change)).map(formatFieldError);
  }

  /** Returns the errors from updating `old` with `change`. `old` defaults to the valid object. */
  update(change: Change, old: KubeObject = this.created()): string[] {
    return validateForUpdate(this.resource, this.updated(change, old), old).map(formatFieldError);
  }

  updated(change: Change, old: KubeObject = this.created()): UntypedJson {
    const next = structuredClone(old) as UntypedJson;
    change(next);
    this.resource.prepareForUpdate?.(next, old, context);
    this.resource.defaults?.(next);
    return next;
  }

  statusUpdate(change: Change, old: KubeObject = this.created()): string[] {
    return validateForStatusUpdate(this.resource, this.statusUpdated(change, old), old).map(formatFieldError);
  }

  statusUpdated(change: Change, old: KubeObject = this.created()): UntypedJson {
    const next = structuredClone(old) as UntypedJson;
    change(next);
    this.resource.prepareForStatusUpdate?.(next, old, context);
    return next;
  }

  /** Returns the `kubectl get -o wide` cells by column. */
  row(object: KubeObject): Record<string, string | number | bigint | boolean | null> {
    return Object.fromEntries(this.resource.columns.map((column) => [column.name, column.value(object, nowMs)]));
  }
}

/** A timestamp in the API's format, such as `2026-11-22T09:55:00Z` for five minutes ago. */
export function ago(ms: number): string {
  return `${new Date(nowMs - ms).toISOString().slice(0, 19)}Z`;
}

export const second = 1000;
export const minute = 60 * second;
export const hour = 60 * minute;
