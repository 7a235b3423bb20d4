/** Output and polling helpers for the demo. */

const hasColours = process.stdout.isTTY === true && !process.env.NO_COLOR;
const paint = (code: string) => (text: string) => (hasColours ? `\x1b[${code}m${text}\x1b[0m` : text);

export const bold = paint("1");
export const red = paint("31");
export const dim = paint("2");

export function printStepTitle(title: string): void {
  console.log(`\n${paint("1;36")(`▶ ${title}`)}`);
}

/** `startMs` is a value of `performance.now()`. */
export const secondsSince = (startMs: number): string => `${((performance.now() - startMs) / 1000).toFixed(2)} s`;

/** The demo fails if a step takes longer. */
export const demoStepMsMax = 120_000;
const pollMs = 20;

/** Polls `look` and returns its first truthy result. `what` describes the awaited condition in the timeout error. */
export async function waitFor<T>(what: string, look: () => Promise<T | false | undefined>): Promise<T> {
  for (const startMs = performance.now(); performance.now() - startMs < demoStepMsMax; await Bun.sleep(pollMs)) {
    const result = await look();
    if (result) return result;
  }
  throw new Error(`it has waited for ${demoStepMsMax / 1000} s until ${what}`);
}
