import { completionScripts } from "../../completion/scripts.ts";
import { UsageError } from "../../errors.ts";
import { defineCommand } from "../../program/syntax.ts";
import type { Io } from "../../terminal/io.ts";

export const completionCommand = defineCommand("completion <shell>", "print completions for bash, zsh or fish")
  .examples(
    "source <(agent completion bash)",
    "agent completion zsh > ~/.zsh/completions/_agent",
    "agent completion fish > ~/.config/fish/completions/agent.fish",
  )
  .runs("non-destructive", completion);

async function completion(io: Io, shell: string): Promise<void> {
  const script = completionScripts[shell];
  const known = Object.keys(completionScripts).join(", ");
  if (script === undefined) throw new UsageError(`there are no completions for ${JSON.stringify(shell)}; use ${known}`);
  io.out(script);
}
