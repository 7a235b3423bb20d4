/**
 * Assembles a static ELF program that makes a fixed list of system calls and then exits. It has no branches and ignores
 * the results. Such a process needs a few pages of memory, and no compiler is needed to build it.
 */
import { type Architecture, type SystemCall, systemCallNumberOn } from "./numbers.ts";

export type SyscallOperand =
  /** An immediate value from 0 to 2^32 - 1. */
  | number
  /** The address of this offset in the executable's data. */
  | { readonly addressOf: number }
  /** The 32-bit value at this offset in the executable's data. */
  | { readonly valueAt: number };

/** Omitted operands are 0. */
export type SyscallInstruction = readonly [SystemCall, ...SyscallOperand[]];

/** Machine code that runs after the calls, instead of the exit. It must be position-independent. */
export interface Continuation {
  /** The initial 32-bit values, by register number. */
  readonly registers: ReadonlyMap<number, number>;
  readonly code: Uint8Array;
}

/** `data` is the initial content of the memory that the calls may read and write. */
export function assembleExecutable(
  architecture: Architecture,
  calls: readonly SyscallInstruction[],
  data: Uint8Array,
  continuation?: Continuation,
): Uint8Array {
  const machine = machines[architecture];
  const all: readonly SyscallInstruction[] = continuation ? calls : [...calls, ["exit_group"]];
  const code = all.flatMap(([call, ...operands]) => [
    ...machine.registers.flatMap((register, index) => {
      const operand = operands[index] ?? 0;
      if (typeof operand === "number") return machine.set(register, operand);
      if ("addressOf" in operand) return machine.set(register, dataAddress + operand.addressOf);
      return machine.load(register, dataAddress + operand.valueAt);
    }),
    ...machine.call(systemCallNumberOn(architecture, call)),
  ]);
  for (const [register, value] of continuation?.registers ?? []) code.push(...machine.set(register, value));
  code.push(...(continuation?.code ?? []));
  return link(machine.elfNumber, code, data);
}

interface Machine {
  readonly elfNumber: number;
  /** Registers for system call arguments. */
  readonly registers: readonly number[];
  set(register: number, value: number): readonly number[];
  load(register: number, address: number): readonly number[];
  call(number: number): readonly number[];
}

const word = (value: number) => [value & 255, (value >> 8) & 255, (value >> 16) & 255, (value >> 24) & 255];

const x64: Machine = {
  elfNumber: 62,
  // rdi, rsi, rdx, r10, r8, r9
  registers: [7, 6, 2, 10, 8, 9],
  // mov r32, value
  set: (register, value) => [0x40 | (register >> 3), 0xb8 | (register & 7), ...word(value)],
  // mov r32, [address]
  load: (register, address) => [0x40 | ((register >> 3) << 2), 0x8b, ((register & 7) << 3) | 4, 0x25, ...word(address)],
  // mov eax, number; syscall
  call: (number) => [...x64.set(0, number), 0x0f, 0x05],
};

const arm64: Machine = {
  elfNumber: 183,
  registers: [0, 1, 2, 3, 4, 5],
  // movz x, low; movk x, high, lsl 16
  set: (register, value) => [
    ...word(0xd2800000 | ((value & 0xffff) << 5) | register),
    ...word(0xf2a00000 | ((value >>> 16) << 5) | register),
  ],
  // ldr w, [x]
  load: (register, address) => [...arm64.set(register, address), ...word(0xb9400000 | (register << 5) | register)],
  // The number goes to x8; svc 0
  call: (number) => [...arm64.set(8, number), ...word(0xd4000001)],
};

const machines: Readonly<Record<Architecture, Machine>> = { x64, arm64 };

const elfHeaderBytes = 64;
const programHeaderBytes = 56;
/** The largest page size on either architecture. */
const pageBytes = 0x10000;
const segmentTypes = { load: 1, stack: 0x6474e551 } as const;
const permissions = { readExecute: 5, readWrite: 6 } as const;

/** The whole file is mapped twice, so that no memory is both writable and executable. */
const codeBase = 0x400000;
const dataBase = codeBase + pageBytes;
const segments = [
  { type: segmentTypes.load, flags: permissions.readExecute, address: codeBase },
  { type: segmentTypes.load, flags: permissions.readWrite, address: dataBase },
  { type: segmentTypes.stack, flags: permissions.readWrite, address: 0 },
];
const dataOffset = elfHeaderBytes + segments.length * programHeaderBytes;
const dataAddress = dataBase + dataOffset;

/** Lays out the headers, data and code as described in elf(5). */
function link(elfNumber: number, code: readonly number[], data: Uint8Array): Uint8Array {
  const codeOffset = dataOffset + Math.ceil(data.byteLength / 8) * 8;
  const file = new Uint8Array(codeOffset + code.length);
  const view = new DataView(file.buffer);
  file.set([0x7f, 0x45, 0x4c, 0x46, 2, 1, 1]); // ELF, 64 bits, little endian
  view.setUint16(16, 2, true); // executable
  view.setUint16(18, elfNumber, true);
  view.setUint32(20, 1, true); // version
  view.setUint32(24, codeBase + codeOffset, true); // entry
  view.setUint32(32, elfHeaderBytes, true); // offset of the program headers
  view.setUint16(52, elfHeaderBytes, true);
  view.setUint16(54, programHeaderBytes, true);
  view.setUint16(56, segments.length, true);
  for (const [index, { type, flags, address }] of segments.entries()) {
    const at = elfHeaderBytes + index * programHeaderBytes;
    const bytes = type === segmentTypes.load ? file.byteLength : 0;
    view.setUint32(at, type, true);
    view.setUint32(at + 4, flags, true);
    view.setUint32(at + 16, address, true);
    view.setUint32(at + 32, bytes, true); // in the file
    view.setUint32(at + 40, bytes, true); // in memory
    view.setUint32(at + 48, pageBytes, true); // alignment
  }
  file.set(data, dataOffset);
  file.set(code, codeOffset);
  return file;
}
