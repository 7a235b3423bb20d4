/**
 * The launcher is a static executable of 500 bytes that runs a list of system calls. The shim starts it instead of
 * forking itself, which would copy its page tables, and give the child the secrets of all pods. Pure.
 *
 * Its standard input is an *image* of its memory, made of 8-byte words:
 *
 * ```
 * size │ last failed step │ its errno │ 0 │ step 0 │ step 1 │ … │ arguments
 * ```
 */
import {
  type Architecture,
  assembleExecutable,
  AT_FDCWD,
  errnos,
  type SyscallInstruction,
  systemCallNumberOn,
} from "#lib/linux/index.ts";
import { step, type SyscallArgument, type SyscallStep } from "./steps.ts";

const wordBytes = 8;
const imageAddress = 0x1000_0000;
const header = { size: 0, failure: 8, zero: 24, bytes: 32 } as const;

/** The byte offsets in a step. Each argument is a pointer to its value, which may be the result of an earlier step. */
const field = {
  number: 0,
  arguments: 8,
  result: 56,
  /** A bit for each errno. */
  tolerated: 64,
  /** The addresses of the steps that follow. After any other result, the adjacent step follows. */
  afterZero: 72,
  afterTolerated: 80,
  afterError: 88,
  bytes: 96,
} as const;
const argumentsMax = 6;

const addressOfStep = (index: number): number => imageAddress + header.bytes + index * field.bytes;

/** The machine code and its source. rbx and x19 point to the current step, and rbp and x20 to `header.failure`. */
const loops = {
  x64: {
    registers: [3, 5],
    listing: `
    488b7b08     loop:  mov rdi, [rbx+8]
    488b3f              mov rdi, [rdi]
    488b7310            mov rsi, [rbx+16]
    488b36              mov rsi, [rsi]
    488b5318            mov rdx, [rbx+24]
    488b12              mov rdx, [rdx]
    4c8b5320            mov r10, [rbx+32]
    4d8b12              mov r10, [r10]
    4c8b4328            mov r8, [rbx+40]
    4d8b00              mov r8, [r8]
    4c8b4b30            mov r9, [rbx+48]
    4d8b09              mov r9, [r9]
    488b03              mov rax, [rbx]
    0f05                syscall
    48894338            mov [rbx+56], rax
    488b4b48            mov rcx, [rbx+72]
    4885c0              test rax, rax
    742e                je next
    488d4b60            lea rcx, [rbx+96]
    483d00f0ffff        cmp rax, -4096
    7622                jbe next
    48f7d8              neg rax
    48895d00            mov [rbp], rbx
    48894508            mov [rbp+8], rax
    488b4b58            mov rcx, [rbx+88]
    4883f83f            cmp rax, 63
    770d                ja next
    488b5340            mov rdx, [rbx+64]
    480fa3c2            bt rdx, rax
    480f424b50          cmovb rcx, [rbx+80]
    4889cb       next:  mov rbx, rcx
    eb91                jmp loop`,
  },
  arm64: {
    registers: [19, 20],
    listing: `
    680240a9     loop:  ldp x8, x0, [x19]
    610a41a9            ldp x1, x2, [x19, 16]
    631242a9            ldp x3, x4, [x19, 32]
    651a40f9            ldr x5, [x19, 48]
    000040f9            ldr x0, [x0]
    210040f9            ldr x1, [x1]
    420040f9            ldr x2, [x2]
    630040f9            ldr x3, [x3]
    840040f9            ldr x4, [x4]
    a50040f9            ldr x5, [x5]
    010000d4            svc 0
    601e00f9            str x0, [x19, 56]
    692640f9            ldr x9, [x19, 72]
    a00100b4            cbz x0, next
    69820191            add x9, x19, 96
    1ffc3fb1            cmn x0, 4095
    43010054            b.lo next
    e00300cb            neg x0, x0
    930200a9            stp x19, x0, [x20]
    692e40f9            ldr x9, [x19, 88]
    1ffc00f1            cmp x0, 63
    a8000054            b.hi next
    6a2240f9            ldr x10, [x19, 64]
    4a25c09a            lsr x10, x10, x0
    4a000036            tbz w10, 0, next
    692a40f9            ldr x9, [x19, 80]
    f30309aa     next:  mov x19, x9
    e5ffff17            b loop`,
  },
} as const;

const PROT_READ_WRITE = 3;
const MAP_PRIVATE_FIXED = 0x12;

export function launcherProgram(architecture: Architecture): Uint8Array {
  const { registers, listing } = loops[architecture];
  const mapImage: readonly SyscallInstruction[] = [
    ["pread64", 0, { addressOf: 0 }, 4, header.size],
    ["mmap", imageAddress, { valueAt: 0 }, PROT_READ_WRITE, MAP_PRIVATE_FIXED],
  ];
  return assembleExecutable(architecture, mapImage, new Uint8Array(4), {
    registers: new Map([
      [registers[0], addressOfStep(0)],
      [registers[1], imageAddress + header.failure],
    ]),
    code: Uint8Array.fromHex(listing.match(/(?<=^ +)[0-9a-f]+/gm)!.join("")),
  });
}

/** Returns the index of the step that the first word of a failure report names. */
export const stepIndexOf = (address: number): number => (address - addressOfStep(0)) / field.bytes;

/**
 * Returns the image of a program. If a step fails, or the last one is passed, the launcher writes that step's address
 * and errno to `statusFd`, and exits.
 */
export function encodeImage(architecture: Architecture, program: readonly SyscallStep[], statusFd: number): Uint8Array {
  const steps = [
    ...program,
    step("faccessat", "fail", [AT_FDCWD, "", 0]),
    step("write", "report the failure", [statusFd, imageAddress + header.failure, 2 * wordBytes]),
    step("exit_group", "exit", [127]),
  ];
  const report = program.length + 1;
  const image = new ImageWriter(steps);
  for (const [index, { call, args, tolerate = [], skip = 0 }] of steps.entries()) {
    if (args.length > argumentsMax) throw new Error(`${call} has more than ${argumentsMax} arguments`);
    const at = addressOfStep(index);
    const afterSkip = addressOfStep(index + 1 + skip);
    image.set(at + field.number, systemCallNumberOn(architecture, call));
    for (let position = 0; position < argumentsMax; position++)
      image.set(at + field.arguments + position * wordBytes, image.pointerTo(args[position] ?? 0));
    for (const name of tolerate) image.setBit(at + field.tolerated, errnos[name]);
    image.set(at + field.afterZero, call === "clone" ? afterSkip : addressOfStep(index + 1));
    image.set(at + field.afterTolerated, afterSkip);
    // A seccomp profile may deny the report and the exit. The launcher then crashes on a null pointer.
    if (index <= report) image.set(at + field.afterError, addressOfStep(Math.max(report, index + 1)));
  }
  return image.finish();
}

class ImageWriter {
  readonly #indexes: ReadonlyMap<SyscallStep, number>;
  /** Views of one buffer must share their memory, because a step may read what another has written. */
  readonly #buffers = new Map<ArrayBufferLike, number>();
  #bytes: Buffer;
  #size: number;

  constructor(steps: readonly SyscallStep[]) {
    this.#indexes = new Map(steps.map((each, index) => [each, index]));
    this.#size = addressOfStep(steps.length) - imageAddress;
    this.#bytes = Buffer.alloc(2 * this.#size);
  }

  set(address: number, value: number | bigint): void {
    const offset = address - imageAddress;
    if (typeof value === "number" && value >= 0 && value < 2 ** 32) this.#bytes.writeUInt32LE(value, offset);
    else this.#bytes.writeBigInt64LE(BigInt.asIntN(64, BigInt(value)), offset);
  }

  setBit(address: number, bit: number): void {
    if (bit >= 8 * wordBytes) throw new Error(`errno ${bit} cannot be tolerated`);
    this.#bytes[address - imageAddress + (bit >> 3)]! |= 1 << (bit & 7);
  }

  /** Returns the address of a word that holds the argument. */
  pointerTo(argument: SyscallArgument): number {
    if (argument === 0) return imageAddress + header.zero;
    if (typeof argument !== "object" || !("resultOf" in argument)) return this.#addWords([argument]);
    const index = this.#indexes.get(argument.resultOf);
    if (index === undefined)
      throw new Error(`step refers to one that is not in the program: ${argument.resultOf.what}`);
    return addressOfStep(index) + field.result;
  }

  finish(): Uint8Array {
    this.set(imageAddress + header.size, this.#size);
    return this.#bytes.subarray(0, this.#size);
  }

  #valueOf(argument: SyscallArgument): number | bigint {
    if (typeof argument === "string") return this.#addBytes(Buffer.from(`${argument}\0`));
    if (typeof argument !== "object") return argument;
    if ("words" in argument) return this.#addWords(argument.words);
    if ("resultOf" in argument) throw new Error(`a struct cannot hold the result of ${argument.resultOf.what}`);
    if (argument.byteLength === 0) return 0;
    const add = (buffer: ArrayBufferLike) => this.#addBytes(new Uint8Array(buffer));
    return this.#buffers.getOrInsertComputed(argument.buffer, add) + argument.byteOffset;
  }

  #addWords(words: readonly SyscallArgument[]): number {
    const address = this.#allocate(words.length * wordBytes);
    for (const [index, word] of words.entries()) this.set(address + index * wordBytes, this.#valueOf(word));
    return address;
  }

  #addBytes(bytes: Uint8Array): number {
    const address = this.#allocate(bytes.length);
    this.#bytes.set(bytes, address - imageAddress);
    return address;
  }

  #allocate(length: number): number {
    const address = imageAddress + this.#size;
    this.#size += Math.ceil(length / wordBytes) * wordBytes;
    if (this.#size > this.#bytes.length) this.#bytes = Buffer.concat([this.#bytes], 2 * this.#size);
    return address;
  }
}
