/**
 * Pause processes and monitors are tiny executables that keep files open at fixed descriptor numbers, so that a new
 * shim can copy the descriptors and take over from the previous shim.
 *
 * Each such process holds the only write end of a pipe, called its lifeline. Nothing is ever written to a lifeline. EOF
 * signals that the process has closed the pipe or has exited.
 */
import { AT_EMPTY_PATH, F_DUPFD_CLOEXEC } from "#lib/linux/index.ts";
import { markFdsCloseOnExec, step, stringList, type SyscallStep } from "./steps.ts";

/** All fixed descriptor numbers are lower than this. */
export const dynamicFdMin = 16;

export interface HelperExecPlan<Name extends string> {
  /** An open descriptor of the executable. */
  readonly program: number;
  readonly argv: readonly string[];
  readonly files: Readonly<Record<Name, number | undefined>>;
  /** The descriptor number that each of `files` gets. */
  readonly descriptors: Readonly<Record<Name, number>>;
}

/** Executes the program with these files and no others. */
export function planHelperExec<Name extends string>({
  program,
  argv,
  files,
  descriptors,
}: HelperExecPlan<Name>): SyscallStep[] {
  // A file may occupy another file's target number, so first move all of them above the fixed range.
  const moveAway = (fd: number) => step("fcntl", "duplicate file", [fd, F_DUPFD_CLOEXEC, dynamicFdMin]);
  const executable = moveAway(program);
  const moves = (Object.keys(descriptors) as Name[]).flatMap((name) => {
    const fd = files[name];
    return fd === undefined ? [] : [{ copy: moveAway(fd), descriptor: descriptors[name] }];
  });
  return [
    step("setsid", "setsid", []),
    executable,
    ...moves.map(({ copy }) => copy),
    markFdsCloseOnExec,
    ...moves.map(({ copy, descriptor }) => step("dup3", "place file", [{ resultOf: copy }, descriptor, 0])),
    step("close_range", "close standard streams", [0, 2, 0]),
    step("execveat", `exec ${argv[0]}`, [
      { resultOf: executable },
      "",
      stringList(argv),
      stringList([]),
      AT_EMPTY_PATH,
    ]),
  ];
}
