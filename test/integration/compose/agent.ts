import { expect } from "bun:test";
import { runProgram } from "#cli/program/root.ts";
import { bufferIo } from "#cli/terminal/test-io.ts";
import { createProgram } from "#cmd/agent/commands.ts";
import { cluster } from "./project.ts";

interface Caller {
  /** The kubeconfig's namespace. */
  readonly namespace?: string;
  readonly signal?: AbortSignal;
  readonly transport?: (request: Request) => Promise<Response>;
}

/** Runs a command while the cluster's clock advances, and returns all of its output. */
export async function agent(
  line: string,
  exitCode: number | "any" = 0,
  { namespace, signal = new AbortController().signal, transport = (request) => cluster.fetch(request) }: Caller = {},
): Promise<string> {
  const connection = {
    server: "https://api",
    kubeconfig: "",
    credentials: {},
    namespace,
    userAgent: "test",
  };
  const openSocket = () => Promise.reject(new Error("unused"));
  const connect = async () => ({ ...connection, openSocket, transport });
  const { io, text, errors } = bufferIo({ connect, signal });
  const words = line.split(" ");
  const exit = runProgram(io, await createProgram(io, words), words);
  while (Bun.peek.status(exit) === "pending") await Promise.all([cluster.clock.advance("1s"), Bun.sleep(20)]);
  if (exitCode !== "any") expect(await exit, text() + errors()).toBe(exitCode);
  await cluster.clock.advance("1s");
  return text() + errors();
}
