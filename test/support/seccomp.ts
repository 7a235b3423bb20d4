/** Evaluates a seccomp filter like the kernel, for the subset of classic BPF that kubun's filters use. */

export interface SeccompData {
  readonly number: number;
  /** From <linux/audit.h>. Default: x64. */
  readonly arch?: number;
  readonly args?: readonly (number | bigint)[];
}

const names: Readonly<Record<number, string>> = { 0x7fff: "allow", 0x7ffc: "log", 0x8000: "kill", 0: "kill thread" };

/** Returns the errno, or the name of another verdict. */
export function evaluateSeccompFilter(
  filter: Uint8Array,
  { number, arch = 0xc000003e, args = [] }: SeccompData,
): number | string {
  const data = new DataView(new ArrayBuffer(64));
  data.setUint32(0, number, true);
  data.setUint32(4, arch, true);
  args.forEach((value, index) => data.setBigUint64(16 + 8 * index, BigInt(value), true));
  const view = new DataView(filter.buffer, filter.byteOffset, filter.byteLength);
  let accumulator = 0;
  for (let index = 0; index * 8 < filter.byteLength; index++) {
    const code = view.getUint16(index * 8, true);
    const jumpTrue = view.getUint8(index * 8 + 2);
    const jumpFalse = view.getUint8(index * 8 + 3);
    const k = view.getUint32(index * 8 + 4, true);
    if (code === 0x20) accumulator = data.getUint32(k, true);
    else if (code === 0x54) accumulator = (accumulator & k) >>> 0;
    else if (code === 0x05) index += k;
    else if (code === 0x15) index += accumulator === k ? jumpTrue : jumpFalse;
    else if (code === 0x25) index += accumulator > k ? jumpTrue : jumpFalse;
    else if (code === 0x35) index += accumulator >= k ? jumpTrue : jumpFalse;
    else if (code === 0x45) index += (accumulator & k) !== 0 ? jumpTrue : jumpFalse;
    else if (code === 0x06) return k >>> 16 === 5 ? k & 0xffff : (names[k >>> 16] ?? k.toString(16));
    else throw new Error(`unknown instruction ${code}`);
  }
  throw new Error("the filter has no verdict");
}
