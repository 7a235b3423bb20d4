/** Compares for an ascending sort. Strings are ordered by UTF-16 code unit, regardless of the locale. */
export const compare = <T extends string | number | bigint>(a: T, b: T): -1 | 0 | 1 => (a < b ? -1 : a > b ? 1 : 0);
