/** Builds an image of the agent's own binary and the shared libraries that it needs. */
import { closeSync, existsSync, fstatSync, openSync, readSync, realpathSync, statSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { RuntimeError } from "../types.ts";
import { readElfDependencies } from "./elf.ts";
import { fileEntry, type NewTarEntry, writeTar } from "#lib/tar/index.ts";

/** The directories that the dynamic linkers of common distributions search. */
const libraryDirectories = [
  "/lib/x86_64-linux-gnu",
  "/usr/lib/x86_64-linux-gnu",
  "/lib/aarch64-linux-gnu",
  "/usr/lib/aarch64-linux-gnu",
  "/lib64",
  "/usr/lib64",
  "/lib",
  "/usr/lib",
];

/** glibc loads these by name for lookups of hosts and users, so the binary does not list them as dependencies. */
const extraLibraries = ["libnss_files.so.2", "libnss_dns.so.2", "libresolv.so.2"];

const textFiles: readonly (readonly [path: string, content: string])[] = [
  ["etc/passwd", "root:x:0:0:root:/root:/bin/false\nnobody:x:65534:65534:nobody:/nonexistent:/bin/false\n"],
  ["etc/group", "root:x:0:\nnobody:x:65534:\n"],
  ["etc/nsswitch.conf", "passwd: files\ngroup: files\nhosts: files dns\n"],
  // Log collectors mount this file from their node and do not start without it. An image has no machine ID, so the file
  // is empty.
  ["etc/machine-id", ""],
];

const directories = ["etc", "root", "usr/bin", "var", "run", "home"];

/** The trusted root certificates, which the binary needs for TLS inside a container. */
const certificateFile = "/etc/ssl/certs/ca-certificates.crt";

/** Returns the root file system as a tar stream. The same binary and libraries yield the same bytes on every host. */
export function agentRootfsTar(binary: string): AsyncIterable<Uint8Array> {
  const files = new Map([["/usr/bin/agent", realpathSync(binary)], ...collectLibraries(binary)]);
  if (existsSync(certificateFile)) files.set(certificateFile, realpathSync(certificateFile));
  return rootfsTar(files);
}

/**
 * Returns a tar stream of `files`, which maps absolute image paths to host files, plus the directories and users that
 * the agent needs.
 */
export function rootfsTar(files: ReadonlyMap<string, string>): AsyncIterable<Uint8Array> {
  return writeTar([
    ...directories.map((name): NewTarEntry => ({ type: "directory", name, mode: 0o755 })),
    ...["tmp", "var/tmp"].map((name): NewTarEntry => ({ type: "directory", name, mode: 0o1777 })),
    ...textFiles.map(([name, content]) => fileEntry(name, 0o644, Buffer.from(content))),
    ...[...files].sort(([a], [b]) => (a < b ? -1 : 1)).map(([target, source]) => copyOf(source, target.slice(1))),
    // The link serves `kubectl exec … agent`, and tools that search $PATH.
    { type: "symlink", name: "bin", mode: 0o777, target: "usr/bin" },
    { type: "symlink", name: "agent", mode: 0o777, target: "/usr/bin/agent" },
  ]);
}

function copyOf(source: string, name: string): NewTarEntry {
  const { size, mode } = statSync(source);
  return { type: "file", name, size, mode: mode & 0o111 ? 0o755 : 0o644, read: () => Bun.file(source).stream() };
}

/**
 * Maps each path in the image to a file on the host. The two paths are equal, because the same linker searches the same
 * directories.
 */
function collectLibraries(binary: string): Map<string, string> {
  const found = new Map<string, string>();
  const queue = [realpathSync(binary)];
  const seen = new Set<string>();
  for (let file = queue.pop(); file !== undefined; file = queue.pop()) {
    if (seen.has(file)) continue;
    seen.add(file);
    const { interpreter, needed, runPath } = dependenciesOf(file);
    if (interpreter !== "") found.set(interpreter, realpathSync(interpreter));
    const directory = dirname(file);
    const locations = [...runPath.map((path) => path.replace(/\$\{?ORIGIN\}?/g, directory)), ...libraryDirectories];
    const wanted = interpreter === "" ? needed : [...needed, ...extraLibraries];
    for (const name of wanted) {
      if ([...found.keys()].some((path) => basename(path) === name)) continue;
      const location = locations.find((path) => existsSync(join(path, name)));
      if (location === undefined) {
        if (extraLibraries.includes(name)) continue;
        throw new RuntimeError("CreateFailed", `cannot find ${name}, which ${file} needs`);
      }
      const source = realpathSync(join(location, name));
      found.set(join(location, name), source);
      queue.push(source);
    }
  }
  return found;
}

function dependenciesOf(file: string) {
  const fd = openSync(file, "r");
  try {
    const { size } = fstatSync(fd);
    return readElfDependencies((offset, length) => {
      const buffer = Buffer.alloc(Math.max(0, Math.min(length, size - offset)));
      readSync(fd, buffer, 0, buffer.byteLength, offset);
      return buffer;
    });
  } catch (error) {
    if (error instanceof RangeError) throw new RuntimeError("CreateFailed", `${file}: ${error.message}`, error);
    throw error;
  } finally {
    closeSync(fd);
  }
}
