import { open } from "node:fs/promises";

/** Hashing blocks the event loop, and a probe needs several of its turns. */
const stepBytes = 128 * 1024;

/**
 * Returns a file's SHA-256 in hex, or undefined if the file is missing or has a bad sector.
 *
 * @param rest awaited after each step
 */
export async function sha256OfFile(path: string, rest?: () => Promise<void>): Promise<string | undefined> {
  const hasher = new Bun.CryptoHasher("sha256");
  const buffer = Buffer.allocUnsafe(stepBytes);
  try {
    await using file = await open(path);
    for (;;) {
      const { bytesRead } = await file.read(buffer);
      if (bytesRead === 0) return hasher.digest("hex");
      hasher.update(buffer.subarray(0, bytesRead));
      await rest?.();
    }
  } catch (error) {
    if (["ENOENT", "EIO", "EISDIR"].includes((error as NodeJS.ErrnoException).code ?? "")) return undefined;
    throw error;
  }
}
