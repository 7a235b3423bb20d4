import { createReadStream } from "node:fs";

/**
 * Returns a file's SHA-256 in hex, or undefined if the file is missing or has a bad sector.
 *
 * @param rest awaited after each megabyte
 */
export async function sha256OfFile(path: string, rest?: () => Promise<void>): Promise<string | undefined> {
  const hasher = new Bun.CryptoHasher("sha256");
  try {
    for await (const chunk of createReadStream(path, { highWaterMark: 2 ** 20 })) {
      hasher.update(chunk as Buffer);
      await rest?.();
    }
  } catch (error) {
    if (["ENOENT", "EIO", "EISDIR"].includes((error as NodeJS.ErrnoException).code ?? "")) return undefined;
    throw error;
  }
  return hasher.digest("hex");
}
