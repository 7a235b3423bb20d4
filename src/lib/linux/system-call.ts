/**
 * System calls through bun:ffi. Raw `syscall`, because glibc's wrappers change credentials of all threads.
 */
import { dlopen, ptr, read } from "bun:ffi";
import type { Architecture, SystemCall } from "./numbers.ts";
import { errnoName, errnoText, systemCallNumberOn } from "./numbers.ts";

const symbols = {
  syscall: { args: ["i64", "i64", "i64", "i64", "i64", "i64", "i64"], returns: "i64" },
  __errno_location: { args: [], returns: "ptr" },
} as const;

let library: ReturnType<typeof dlopen<typeof symbols>>["symbols"] | undefined;

/** A failed system call, with `code` and `errno` like Node's errors. */
export class SystemCallError extends Error {
  override readonly name = "SystemCallError";
  readonly errno: number;
  readonly code: string;
  constructor(what: string, errno: number) {
    super(`${what}: ${errnoText(errno)}`);
    this.errno = errno;
    this.code = errnoName(errno);
  }
}

export function architecture(): Architecture {
  if (process.arch === "x64" || process.arch === "arm64") return process.arch;
  throw new Error(`no system call numbers are known for ${process.arch}`);
}

export function systemCallNumber(call: SystemCall): number {
  return systemCallNumberOn(architecture(), call);
}

/**
 * Throws SystemCallError with `what` in its message. The caller must keep the memory behind pointers alive: see
 * `Arena`.
 */
export function systemCall(call: SystemCall, what: string, ...args: (number | bigint)[]): number {
  const result = trySystemCall(call, ...args);
  if (result < 0) throw new SystemCallError(what, -result);
  return result;
}

/** Like `systemCall`, but returns a negative errno on failure. */
export function trySystemCall(call: SystemCall, ...args: (number | bigint)[]): number {
  library ??= dlopen("libc.so.6", symbols).symbols;
  const [a = 0, b = 0, c = 0, d = 0, e = 0, f = 0] = args;
  const result = Number(library.syscall(systemCallNumber(call), a, b, c, d, e, f));
  if (result !== -1) return result;
  const location = library.__errno_location();
  return location === null ? -1 : -read.i32(location, 0);
}

/** Keeps the memory that a system call points to alive; use one per call or per program. */
export class Arena {
  readonly #kept: ArrayBufferView[] = [];

  string(text: string | Buffer): bigint {
    return this.bytes(typeof text === "string" ? Buffer.from(`${text}\0`) : Buffer.concat([text], text.length + 1));
  }

  bytes(view: Uint8Array | Uint16Array | Int32Array | BigInt64Array): bigint {
    if (view.byteLength === 0) return 0n;
    this.#kept.push(view);
    return BigInt(ptr(view));
  }

  words(values: readonly bigint[]): bigint {
    return this.bytes(BigInt64Array.from(values));
  }

  /** Call `release` after the system call. The use of `this` here keeps the memory alive until then. */
  release(): void {
    this.#kept.length = 0;
  }
}
