/** Read-only types and checks for objects that several readers share. */

/** `T` with every member read-only, recursively. */
export type DeepReadonly<T> = T extends (...parameters: never[]) => unknown
  ? T
  : T extends object
    ? { readonly [K in keyof T]: DeepReadonly<T[K]> }
    : T;

let isFreezing = false;

/**
 * Makes `markShared` freeze its argument, so that mutating a shared object throws in tests. Too expensive for production.
 */
export function freezeShared(): void {
  isFreezing = true;
}

/** Marks `value` as shared from now on. */
export function markShared<T>(value: T): DeepReadonly<T> {
  if (isFreezing) freeze(value);
  return value as DeepReadonly<T>;
}

function freeze(value: unknown): void {
  if (typeof value !== "object" || value === null || Object.isFrozen(value) || ArrayBuffer.isView(value)) return;
  Object.freeze(value);
  for (const member of Object.values(value)) freeze(member);
}
