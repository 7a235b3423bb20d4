/**
 * Pause processes and monitors are both tiny programs that keep files open under fixed numbers, so that a new shim can
 * copy the files and go on where an old one has ended.
 *
 * Each holds the only write end of a pipe, its lifeline. Nothing is written to it: its end is the event.
 */
import { AT_EMPTY_PATH, F_DUPFD_CLOEXEC } from "#lib/linux/index.ts";
import { keepNoFiles, step, stringList, type Step } from "./steps.ts";

/** Fixed numbers are below this one. */
export const unplacedFdMin = 16;

export interface ResidentPlan<Name extends string> {
  /** `program` is an open descriptor of the executable. */
  readonly program: number;
  readonly argv: readonly string[];
  readonly files: Readonly<Record<Name, number | undefined>>;
  /** `places` has the number that each of `files` gets. */
  readonly places: Readonly<Record<Name, number>>;
}

/** Executes the program with these files and no others. */
export function becomeResident<Name extends string>({ program, argv, files, places }: ResidentPlan<Name>): Step[] {
  // A file may have the number that another one is to get, so all are moved out of the way first.
  const moveAway = (fd: number) => step("fcntl", "duplicate file", [fd, F_DUPFD_CLOEXEC, unplacedFdMin]);
  const executable = moveAway(program);
  const moves = (Object.keys(places) as Name[]).flatMap((name) => {
    const fd = files[name];
    return fd === undefined ? [] : [{ copy: moveAway(fd), place: places[name] }];
  });
  return [
    step("setsid", "setsid", []),
    executable,
    ...moves.map(({ copy }) => copy),
    keepNoFiles,
    ...moves.map(({ copy, place }) => step("dup3", "place file", [{ resultOf: copy }, place, 0])),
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
