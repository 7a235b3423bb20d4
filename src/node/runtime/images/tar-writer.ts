/** Writes tar archives (ustar). All entries belong to root and have the time 0, so equal files give equal bytes. Pure. */
import { blockBytes, paddedSize } from "./tar-header.ts";

export type NewEntry = { readonly name: string; readonly mode: number } & (
  | { readonly type: "directory" }
  | { readonly type: "symlink"; readonly target: string }
  | { readonly type: "file"; readonly size: number; readonly read: () => AsyncIterable<Uint8Array> | Uint8Array[] }
);

export const fileEntry = (name: string, mode: number, content: Uint8Array): NewEntry => ({
  ...{ type: "file", name, mode, size: content.byteLength, read: () => [content] },
});

export async function* writeTar(entries: readonly NewEntry[]): AsyncIterable<Uint8Array> {
  for (const entry of entries) {
    yield headerOf(entry);
    if (entry.type !== "file") continue;
    yield* entry.read();
    yield new Uint8Array(paddedSize(entry.size) - entry.size);
  }
  yield new Uint8Array(2 * blockBytes);
}

const typeFlags = { file: "0", symlink: "2", directory: "5" } as const;

function headerOf(entry: NewEntry): Uint8Array {
  const header = new Uint8Array(blockBytes);
  const put = (offset: number, length: number, text: string) => {
    const { read } = new TextEncoder().encodeInto(text, header.subarray(offset, offset + length));
    if (read < text.length) throw new RangeError(`tar: ${text} is too long`);
  };
  const putNumber = (offset: number, digits: number, value: number) =>
    put(offset, digits, value.toString(8).padStart(digits, "0"));
  const slash = entry.name.length > 100 ? entry.name.lastIndexOf("/") : -1;
  put(0, 100, entry.name.slice(slash + 1));
  put(345, 155, entry.name.slice(0, Math.max(slash, 0)));
  putNumber(100, 7, entry.mode);
  putNumber(108, 7, 0);
  putNumber(116, 7, 0);
  putNumber(124, 11, entry.type === "file" ? entry.size : 0);
  putNumber(136, 11, 0);
  put(156, 1, typeFlags[entry.type]);
  put(157, 100, entry.type === "symlink" ? entry.target : "");
  put(257, 8, "ustar\x0000");
  // The checksum counts its own field as spaces.
  put(148, 8, " ".repeat(8));
  const checksum = header.reduce((sum, byte) => sum + byte, 0);
  put(148, 7, `${checksum.toString(8).padStart(6, "0")}\0`);
  return header;
}
