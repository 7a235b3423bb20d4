/** Puts inherited names into strings that have a grammar, and bounds each parser's CPU time and memory. */
import { afterAll, expect, test } from "bun:test";
import * as fc from "fast-check";
import { measureCpuTime } from "../../support/cpu-time.ts";
import { grammars } from "./grammars.ts";
import { inheritedNames, replaceWords, withOrdinaryNames } from "./names.ts";

/** For one input. The first input also pays for starting the worker. */
const limits = { cpuMs: 10_000, bytes: 256 * 2 ** 20 };

let worker: Worker | undefined;
afterAll(() => worker?.terminate());

function parse(grammar: string, text: string): Promise<string> {
  const { promise, resolve, reject } = Promise.withResolvers<string>();
  const cpuMs = measureCpuTime();
  const startBytes = process.memoryUsage.rss();
  const watchdog = setInterval(() => {
    if (cpuMs() < limits.cpuMs && process.memoryUsage.rss() - startBytes < limits.bytes) return;
    worker?.terminate();
    worker = undefined;
    reject(new Error(`${JSON.stringify(text)} exceeds the CPU time or memory limit`));
  }, 50);
  worker ??= new Worker(new URL("grammar-worker.ts", import.meta.url));
  worker.onmessage = ({ data }: MessageEvent<string>) => resolve(data);
  worker.onerror = reject;
  worker.postMessage({ grammar, text });
  return promise.finally(() => clearInterval(watchdog));
}

/** Returns each replacement of one word, and random replacements of several. */
async function mutationsOf(valid: string): Promise<ReadonlySet<string>> {
  const single = inheritedNames.flatMap((name) =>
    Array.from(valid, (_, at) => replaceWords(valid, (index) => (index === at ? name : undefined))),
  );
  const names = fc.array(fc.option(fc.constantFrom(...inheritedNames), { freq: 2, nil: undefined }), { minLength: 32 });
  const samples = await fc.sample(names, { numRuns: 40 });
  return new Set([...samples.map((each) => replaceWords(valid, (index) => each[index])), ...single]);
}

test.each(Object.entries(grammars))("%s treats inherited names like other words", async (grammar, [, ...inputs]) => {
  for (const valid of inputs) {
    expect(await parse(grammar, valid)).toStartWith("returns");
    for (const text of await mutationsOf(valid)) {
      const expected = withOrdinaryNames(await parse(grammar, withOrdinaryNames(text)));
      expect(withOrdinaryNames(await parse(grammar, text)), text).toBe(expected);
    }
  }
});
