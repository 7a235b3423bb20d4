/** Starts a process without copying this one's page tables, and without Bun's reaping of its children. */
import { dlopen } from "bun:ffi";
import { Arena, SystemCallError } from "./system-call.ts";

const symbols = {
  posix_spawn: { args: ["i64", "i64", "i64", "i64", "i64", "i64"], returns: "i32" },
  posix_spawn_file_actions_init: { args: ["i64"], returns: "i32" },
  posix_spawn_file_actions_adddup2: { args: ["i64", "i32", "i32"], returns: "i32" },
  posix_spawn_file_actions_destroy: { args: ["i64"], returns: "i32" },
  posix_spawnattr_init: { args: ["i64"], returns: "i32" },
  posix_spawnattr_setflags: { args: ["i64", "i32"], returns: "i32" },
  posix_spawnattr_setsigmask: { args: ["i64", "i64"], returns: "i32" },
} as const;

let library: ReturnType<typeof dlopen<typeof symbols>>["symbols"] | undefined;

const POSIX_SPAWN_SETSIGMASK = 8;
/** Larger than the opaque structs of posix_spawn(3), and than a `sigset_t`. */
const structBytes = 512;

/**
 * Executes a program with no arguments, no environment, and all signals blocked. Returns its PID. The caller must reap it.
 *
 * @param files this process's descriptors, by their number in the child. They are passed on even if close-on-exec.
 * @throws SystemCallError
 */
export function posixSpawn(path: string, files: ReadonlyMap<number, number>): number {
  const libc = (library ??= dlopen("libc.so.6", symbols).symbols);
  const check = (errno: number): void => {
    if (errno !== 0) throw new SystemCallError("posix_spawn", errno);
  };
  const arena = new Arena();
  const actions = arena.bytes(new Uint8Array(structBytes));
  const attributes = arena.bytes(new Uint8Array(structBytes));
  const pid = new Int32Array(1);
  check(libc.posix_spawn_file_actions_init(actions));
  try {
    for (const [target, fd] of files) check(libc.posix_spawn_file_actions_adddup2(actions, fd, target));
    check(libc.posix_spawnattr_init(attributes));
    check(libc.posix_spawnattr_setsigmask(attributes, arena.bytes(new Uint8Array(structBytes).fill(0xff))));
    check(libc.posix_spawnattr_setflags(attributes, POSIX_SPAWN_SETSIGMASK));
    const name = arena.string(path);
    check(libc.posix_spawn(arena.bytes(pid), name, actions, attributes, arena.words([name, 0n]), arena.words([0n])));
    return pid[0]!;
  } finally {
    libc.posix_spawn_file_actions_destroy(actions);
    arena.release();
  }
}
