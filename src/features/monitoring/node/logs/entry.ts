/** Entry point of the hidden command `agent search-logs`. It reads a `SearchRequest` from stdin. */
import { getPriority, setPriority } from "node:os";
import { PR, signals } from "#lib/linux/index.ts";
import { processControl, setOomScoreAdj } from "#lib/linux/io.ts";
import { endOfNodeLogs } from "../../api/index.ts";
import { searchLogs, type SearchRequest } from "./search.ts";

const batchLength = 64 * 1024;
const flushMs = 1000;

export async function runLogSearch(): Promise<void> {
  processControl(PR.SET_PDEATHSIG, signals.SIGKILL);
  setOomScoreAdj(1000);
  setPriority(Math.max(10, getPriority()));
  process.stdout.on("error", () => process.exit(1));
  let batch = "";
  let flushedMs = performance.now();
  for await (const text of searchLogs((await Bun.stdin.json()) as SearchRequest)) {
    batch += text;
    if (batch.length < batchLength && performance.now() - flushedMs < flushMs) continue;
    await write(batch || "\n");
    batch = "";
    flushedMs = performance.now();
  }
  await write(`${batch}${endOfNodeLogs}\n`);
}

const write = (text: string) => new Promise((resolve) => process.stdout.write(text, resolve));
