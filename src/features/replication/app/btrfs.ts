/** Runs btrfs-progs. The programs wait for the pool's transactions, so none of this work is done in the kubelet's thread. */
import { constants, realpathSync } from "node:fs";
import { access, mkdir, realpath, rename } from "node:fs/promises";
import { dirname } from "node:path/posix";
import { kubeletPathOf } from "#api/kubelet/index.ts";
import { joinHostPort, shortLine } from "#lib/base/index.ts";
import { ProgramError, runProgram } from "#lib/base/io.ts";
import { type Sandbox, sandboxSystemPaths } from "#lib/linux/index.ts";
import { findHostProgram, hostSearchPath } from "#lib/linux/io.ts";
import { isCurrentSnapshot, poolBlocker } from "#node/kubelet/io.ts";
import { primaryRoutes } from "../api/index.ts";
import type { ReplicationHost } from "../node/index.ts";

const env = { PATH: hostSearchPath() };
const timeoutMs = 5 * 60_000;
const stderrLengthMax = 300;

const run = (...command: readonly string[]) => runProgram(command, { env, timeoutMs });

const exists = (path: string): Promise<boolean> =>
  access(path).then(
    () => true,
    () => false,
  );

/** `agentCommand` starts this binary. */
export function createReplicationHost(agentCommand: readonly string[]): ReplicationHost {
  /** The kernel kills the program when the kubelet exits. */
  const childCommand = (sandbox: Sandbox | null, ...words: readonly string[]) => [
    ...agentCommand,
    "exec-child",
    String(process.pid),
    JSON.stringify(sandbox),
    realpathSync(findHostProgram("btrfs") ?? "btrfs"),
    ...words,
  ];

  return {
    hasBtrfs: () => poolBlocker() === undefined,
    async flush(path) {
      await run("sync", "--file-system", path);
      // That succeeds on a file system which an error has made read-only, without committing its last writes.
      await access(path, constants.W_OK);
    },
    hasChanged: async (subvolume, snapshot) =>
      !(await exists(snapshot)) || !(await exists(subvolume)) || !isCurrentSnapshot(snapshot, subvolume),
    async ensureSubvolume(path) {
      if (await exists(path)) return;
      await mkdir(dirname(path), { recursive: true, mode: 0o700 });
      await run("btrfs", "subvolume", "create", path);
    },
    async seal(from, to) {
      await rename(from, to);
      await run("btrfs", "property", "set", "-t", "subvol", to, "ro", "true");
    },
    async clone(from, to) {
      await run("btrfs", "subvolume", "delete", to);
      await run("btrfs", "subvolume", "snapshot", from, to);
    },
    async destroy(path) {
      if (await exists(path)) await run("btrfs", "subvolume", "delete", path);
    },
    async measure(path, signal) {
      const command = ["du", "--summarize", "--one-file-system", "--block-size=1", path];
      return Number.parseInt((await runProgram(command, { env, timeoutMs, signal })).stdout, 10);
    },
    send(snapshot, { parent, signal, onError }) {
      const command = childCommand(null, "send", "--quiet", ...(parent ? ["-p", parent] : []), snapshot);
      const child = Bun.spawn(command, { env, stdin: "ignore", stdout: "pipe", stderr: "pipe", signal, killSignal: 9 });
      void failureOf(child).then((error) => error && !signal.aborted && onError(error));
      return child.stdout;
    },
    async fetchStream({ from, tls }, request, signal) {
      const url = `https://${joinHostPort(from.address, from.port)}${kubeletPathOf(primaryRoutes.stream, request)}`;
      const response = await fetch(url, {
        method: "POST",
        body: JSON.stringify(request),
        // Following a redirect would let a compromised node point this node's client certificate at another kubelet.
        redirect: "manual",
        decompress: false,
        signal,
        unix: from.socketPath,
        proxy: false,
        timeout: false,
        tls: { ...tls, serverName: from.nodeName },
      } as BunFetchRequestInit);
      if (response.status === 200 && response.body) return response.body;
      await response.body?.cancel();
      throw new Error(`node ${from.nodeName} responded with status ${response.status}`);
    },
    async receive(directory, chunks, signal) {
      const path = await realpath(directory);
      const root = `${dirname(path)}/.sandbox`;
      await mkdir(root, { recursive: true });
      const paths: Sandbox["paths"] = [...sandboxSystemPaths, { path, access: "writeUntrusted" }];
      const command = childCommand(
        { root, paths, workingDirectory: path, isOffline: true },
        "--quiet",
        "receive",
        "-e",
        "-m",
        path,
        path,
      );
      const child = Bun.spawn(command, { env, stdin: "pipe", stdout: "ignore", stderr: "pipe", signal, killSignal: 9 });
      const failure = failureOf(child);

      // A write fails only if the program has exited, and its own error says why.
      const write = async (chunk: Uint8Array): Promise<void> => {
        await child.stdin.write(chunk);
        await child.stdin.flush();
      };
      try {
        for await (const chunk of chunks) {
          await write(chunk).catch(() => failure);
          if (child.exitCode !== 0 && (child.exitCode ?? child.signalCode) !== null) break;
        }
        await Promise.allSettled([child.stdin.end()]);
      } catch (error) {
        child.kill(9);
        throw error;
      } finally {
        await failure;
      }
      signal.throwIfAborted();
      const error = await failure;
      if (error) throw error;
    },
  };
}

/** Waits for the program to exit. Its messages can quote a hostile stream, so only one short line is kept. */
async function failureOf(child: Pick<Bun.Subprocess<"ignore", "ignore", "pipe">, "stderr" | "exited">) {
  let text = "";
  for await (const chunk of child.stderr) text = (text + Buffer.from(chunk).toString()).slice(-stderrLengthMax);
  const code = await child.exited;
  if (code === 0) return undefined;
  return new ProgramError("btrfs", { failure: `exited with code ${code}`, stderr: shortLine(text, stderrLengthMax) });
}
