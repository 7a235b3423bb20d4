/** The hidden command `agent __complete`, which the shell completion scripts call. */
import type { Command } from "commander";
import { resourceReferences } from "#api/client/index.ts";
import { callAdminSocket } from "#app/index.ts";
import { findDataDirectory } from "../connection/local-node.ts";
import { openSession, type Session } from "../connection/session.ts";
import { type CommandDefinition, defineCommand } from "../program/syntax.ts";
import type { Io } from "../terminal/io.ts";
import { type Completion, completionAt } from "./completion-at.ts";
import { fileCompletionMarker } from "./scripts.ts";

/** `createProgram` must load the commands that `words` need. */
export function completeCommand(
  createProgram: (io: Io, words: readonly string[]) => Promise<Command>,
): CommandDefinition {
  return defineCommand("__complete [words...]", "", "").runs("non-destructive", async (io, words) => {
    // The last word is still being typed, so it selects no command.
    await complete(io, await createProgram(io, words.slice(0, -1)), words);
  });
}

/** Short, because the user is waiting at the prompt. */
const answerWithinMs = 2000;

/** Prints one candidate per line. On an error it prints nothing, because the text would end up on the command line. */
async function complete(io: Io, program: Command, words: readonly string[]): Promise<void> {
  const asked = completionAt(program, words);
  if (asked.source.type === "files") {
    io.out(`${fileCompletionMarker}\n`);
    return;
  }
  const signal = AbortSignal.any([io.signal, AbortSignal.timeout(answerWithinMs)]);
  const found = await candidates({ ...io, interactive: false, error: () => undefined, signal }, asked).catch(() => []);
  const matching = found.filter((each) => each.startsWith(asked.typed));
  io.out(matching.map((each) => `${asked.before}${each}\n`).join(""));
}

async function candidates(io: Io, asked: Completion): Promise<readonly string[]> {
  const { source } = asked;
  switch (source.type) {
    case "words":
      return source.words;
    case "files":
    case "nothing":
      return [];
    case "images": {
      const dataDirectory = findDataDirectory(asked);
      const images = await callAdminSocket({ dataDirectory }, "listImages");
      return images.flatMap((image) => image.repoTags);
    }
    default: {
      const { kubeconfig, namespace } = asked;
      const session = await openSession(io, {
        ...(kubeconfig ? { kubeconfig } : {}),
        ...(namespace ? { namespace } : {}),
      });
      if (source.type === "namespaces") return namesOf(session, "namespaces");
      if (source.type === "names") return namesOf(session, source.resource);
      return resourceCandidates(session, asked.typed);
    }
  }
}

/** Completes resource types, and after a slash the names of objects. */
async function resourceCandidates(session: Session, typed: string): Promise<readonly string[]> {
  const [type = "", name] = typed.split("/");
  if (name !== undefined) return (await namesOf(session, type)).map((each) => `${type}/${each}`);
  const { entries } = await session.catalogue();
  return [...new Set(entries.filter((entry) => entry.verbs.includes("list")).map((entry) => entry.plural))].sort();
}

async function namesOf(session: Session, word: string): Promise<readonly string[]> {
  const [resource] =
    word === "namespaces" ? [resourceReferences.namespaces] : (await session.catalogue()).resolve(word);
  if (!resource) return [];
  const scope = resource.namespaced ? { namespace: session.namespace } : {};
  const { items } = await session.client.list(resource, { ...scope, metadataOnly: true });
  return items.map((item) => item.metadata.name ?? "");
}
