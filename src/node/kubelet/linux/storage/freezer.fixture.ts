/**
 * A program whose files belong together, like those of a database. It writes a counter to `first`, then to `second`, so at
 * every moment `first` has the value of `second` or one more. With `mmap`, it makes no system call while it writes.
 */
import { openSync, writeFileSync, writeSync } from "node:fs";

const [folder, way] = process.argv.slice(2);
const paths = ["first", "second"].map((name) => `${folder}/${name}`);
for (const path of paths) writeFileSync(path, new Uint8Array(4096));

const writers = paths.map((path) => {
  if (way === "mmap") {
    const mapped = Bun.mmap(path);
    const words = new Int32Array(mapped.buffer, mapped.byteOffset, 1);
    return (count: number) => Atomics.store(words, 0, count);
  }
  const fd = openSync(path, "r+");
  return (count: number) => writeSync(fd, Int32Array.of(count), 0, 4, 0);
});
for (let count = 1; ; count++) {
  for (const write of writers) write(count);
  if (count === 1) console.log("ready");
  // The pause keeps the test from taking a whole processor.
  if (count % 100 === 0) Bun.sleepSync(1);
}
