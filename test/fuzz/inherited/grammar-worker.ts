/** Runs a parser in a thread that the test can stop. Replies with a description of the result or the error. */
import { grammars } from "./grammars.ts";

declare const self: Worker;

function describe(_key: string, value: unknown): unknown {
  if (value instanceof Map || value instanceof Set) return [...value];
  return typeof value === "bigint" || typeof value === "function" ? String(value) : value;
}

self.onmessage = ({ data: { grammar, text } }: MessageEvent<{ grammar: string; text: string }>) => {
  try {
    self.postMessage(`returns ${JSON.stringify(grammars[grammar]![0](text), describe)}`);
  } catch (error) {
    self.postMessage(`throws ${error}`);
  }
};
