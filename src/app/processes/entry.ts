/** `agent part <name>`: the process of one part. The agent that started it calls its methods. */
import { PR, signals } from "#lib/linux/index.ts";
import { processControl } from "#lib/linux/io.ts";
import { releaseMemoryWhenIdle } from "../supervision/release-memory.ts";
import { type PartMethods, type ToPart, type FromPart, toSent } from "./messages.ts";
import type { PartProgram } from "./part-program.ts";

/** Each part in a process of its own. */
const programs: Readonly<Record<string, () => Promise<PartProgram>>> = {
  kubelet: async () => (await import("./kubelet-part.ts")).kubeletPart(),
  ingress: async () => (await import("./ingress-part.ts")).ingressPart(),
  services: async () => (await import("./services-part.ts")).servicesPart(),
};

export async function runPart([name = ""]: readonly string[]): Promise<void> {
  const load = programs[name];
  if (load === undefined || process.send === undefined) throw new Error('only "agent up" and "agent join" start this');
  endWithAgent();
  const program = await load();
  const send = (message: FromPart): void => void process.send?.(message);
  process.on("message", (message: ToPart) => void answer(program, message, send));
  send({ type: "loaded" });
  releaseMemoryWhenIdle();
}

/** A part without its agent would work against the next agent. */
function endWithAgent(): void {
  processControl(PR.SET_PDEATHSIG, signals.SIGKILL);
  process.on("disconnect", () => process.exit(0));
  // Ctrl-C reaches all processes of the terminal. The agent decides what happens.
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => undefined);
}

async function answer(program: PartProgram, message: ToPart, send: (message: FromPart) => void): Promise<void> {
  switch (message.type) {
    case "ping":
      return send({ type: "pong" });
    case "stop":
      await program.stop();
      return process.exit(0);
    case "call": {
      const { id, method, argument } = message;
      try {
        const result = await (program.methods as PartMethods)[method]!(argument as never);
        return send({ type: "result", id, result });
      } catch (error) {
        return send({ type: "failed", id, error: toSent(error) });
      }
    }
  }
}
