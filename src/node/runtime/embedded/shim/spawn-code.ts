/**
 * The C function that forks and executes a list of system calls. The function references nothing but its argument, so
 * its machine code is position-independent.
 *
 * bun:ffi compiles the function in memory in about 2 ms. A natively compiled binary is not allowed to make memory
 * executable (decision 0111). For such a binary, the function is compiled at build time, and the binary maps the
 * machine code from a file.
 */
import { cc, CFunction, type Pointer, toArrayBuffer } from "bun:ffi";
import { closeSync, writeSync } from "node:fs";
import { createMemfd, systemCall } from "#lib/linux/io.ts";

/** The hex-encoded result of `compileSpawnCode()`, set by scripts/release/compile.ts. */
declare const KUBUN_SPAWN_CODE: string | undefined;

/** Takes the address of a `struct request`. Returns the pid of the child, or a negative errno. */
export type SpawnFunction = (request: number) => number | bigint;

export const spawnStepsMax = 16_384;

const source = `
struct step { long number; long args[6]; unsigned long references; unsigned long tolerate; long skip; };
struct request {
  struct step *steps; long count; long flags; long status;
  long write; long exit; long clone; long sigprocmask;
  long (*syscall)(long number, ...); int *(*errno_location)(void);
};
long spawn(struct request *q) {
  long (*syscall)(long number, ...) = q->syscall;
  unsigned long all = -1, before = 0;
  long results[${spawnStepsMax}], failure[2], pid, i, j;
  syscall(q->sigprocmask, 2L, &all, &before, 8L);
  pid = syscall(q->clone, q->flags, 0L, 0L, 0L, 0L);
  if (pid != 0) {
    if (pid < 0) pid = -*q->errno_location();
    syscall(q->sigprocmask, 2L, &before, 0L, 8L);
    return pid;
  }
  failure[0] = q->count;
  failure[1] = 2;
  for (i = 0; i < q->count; i++) {
    struct step *s = q->steps + i;
    for (j = 0; j < 6; j++)
      if (s->references >> j & 1) s->args[j] = results[s->args[j]];
    results[i] = syscall(s->number, s->args[0], s->args[1], s->args[2], s->args[3], s->args[4], s->args[5]);
    if (s->number == q->clone && results[i] == 0) i += s->skip;
    else if (results[i] == -1) {
      long e = *q->errno_location();
      if (e < 64 && (s->tolerate >> e & 1)) { i += s->skip; continue; }
      failure[0] = i;
      failure[1] = e;
      break;
    }
  }
  syscall(q->write, q->status, failure, 16L);
  syscall(q->exit, 127L);
  /* A seccomp profile may deny the exit. The child must never return to JavaScript, so it crashes. */
  return *(volatile long *)0;
}
void end(void) {}
`;

const signature = { args: ["ptr"], returns: "i64" } as const;
const PROT_READ_EXEC = 5;
const MAP_PRIVATE = 2;

export function loadSpawnFunction(): SpawnFunction {
  if (typeof KUBUN_SPAWN_CODE !== "string") return compile().spawn as unknown as SpawnFunction;
  const code = Uint8Array.fromHex(KUBUN_SPAWN_CODE);
  const address = withMemoryFile("spawn", code, (fd) =>
    systemCall("mmap", "map the code that starts containers", 0, code.length, PROT_READ_EXEC, MAP_PRIVATE, fd, 0),
  );
  return CFunction({ ...signature, ptr: address as Pointer }) as unknown as SpawnFunction;
}

/** Returns the function's machine code for this CPU architecture. */
export function compileSpawnCode(): Uint8Array {
  const { spawn, end } = compile() as unknown as Record<"spawn" | "end", { readonly ptr: Pointer }>;
  return new Uint8Array(toArrayBuffer(spawn.ptr, 0, end.ptr - spawn.ptr)).slice();
}

/** Compiles from a memfd, because the compiler needs a path and files embedded in a binary have none. */
function compile() {
  const symbols = { spawn: signature, end: { args: [], returns: "void" } } as const;
  // Linking with libc would require its development files, which most servers lack.
  return withMemoryFile("spawn.c", Buffer.from(source), (fd) =>
    cc({ source: `/proc/self/fd/${fd}`, flags: ["-nostdlib"], symbols }),
  ).symbols;
}

function withMemoryFile<T>(name: string, content: Uint8Array, use: (fd: number) => T): T {
  const fd = createMemfd(name);
  try {
    writeSync(fd, content);
    return use(fd);
  } finally {
    closeSync(fd);
  }
}
