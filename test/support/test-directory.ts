import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const directories: string[] = [];

/** Creates a temporary directory. It is removed after all tests, so servers can use it until they are closed. */
export function testDirectory(parent = tmpdir()): string {
  const directory = mkdtempSync(join(parent, "kubun-test-"));
  directories.push(directory);
  return directory;
}

/** `test/setup.ts` calls this. */
export function removeTestDirectories(): void {
  for (const directory of directories.splice(0)) rmSync(directory, { recursive: true, force: true });
}
