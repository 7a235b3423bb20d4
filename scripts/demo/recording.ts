/** Turns the demo's output into an animated SVG of a terminal, for the README. */

const columns = 108;
const rows = 17;
const characterWidth = 8.4;
const lineHeight = 20;
const padding = 18;
const titleBarHeight = 34;

/** Playback is paced for reading, not in real time. The demo prints its own measured durations. */
const secondsPerLine = 0.12;
const secondsPerCommand = 0.6;
const secondsAfterScene = 2.2;

const isHeading = (line: string): boolean => line.startsWith("▶ ");
const isCommand = (line: string): boolean => line.startsWith("$ ");

/**
 * Draws each step of the demo as one screen, line by line, in an endless loop. Viewers who prefer reduced motion see
 * the step whose heading contains `poster` as a still image.
 *
 * @param output the demo's stdout, without colors
 * @throws if no heading contains `poster`
 */
export function drawDemoAnimation(output: string, poster: string): string {
  const scenes = splitScenes(output);
  const still = scenes.find(([heading]) => heading!.includes(poster));
  if (still === undefined) throw new Error(`the demo has no step "${poster}"`);

  const { lines, totalSeconds } = schedule(scenes);
  const percent = (seconds: number) => `${((100 * seconds) / totalSeconds).toFixed(2)}%`;
  const keyframes = lines.map(
    ({ from, to }, index) => `@keyframes l${index}{${percent(from)}{opacity:1}${percent(to)}{opacity:0}}`,
  );
  const texts = lines.map(({ text, row, scene }, index) => {
    const classes = [isHeading(text) && "heading", isCommand(text) && "command", scene === still && "still"];
    const y = titleBarHeight + padding + row * lineHeight + 6;
    const attributes = `x="${padding}" y="${y}" class="${classes.filter(Boolean).join(" ")}"`;
    return `<text ${attributes} style="animation-name:l${index}">${Bun.escapeHTML(text)}</text>`;
  });

  const width = Math.ceil(columns * characterWidth + 2 * padding);
  const height = titleBarHeight + rows * lineHeight + padding;
  const buttons = [20, 40, 60].map((x) => `<circle cx="${x}" cy="18" r="6" fill="#3b4252"/>`);
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" role="img" aria-label="npm run demo" xml:space="preserve">
<style>
text{font:14px ui-monospace,Menlo,Consolas,"DejaVu Sans Mono",monospace;white-space:pre;fill:#b6bfcc}
g text{opacity:0;animation:${totalSeconds.toFixed(1)}s step-end infinite}
.heading{fill:#5ccfe6;font-weight:700}.command{fill:#fff;font-weight:700}
@media (prefers-reduced-motion:reduce){g text{animation-name:none!important}g .still{opacity:1}}
${keyframes.join("\n")}
</style>
<rect width="${width}" height="${height}" rx="8" fill="#161b22"/>
${buttons.join("")}
<text x="${width / 2}" y="23" text-anchor="middle">npm run demo</text>
<g>
${texts.join("\n")}
</g>
</svg>
`;
}

type Scene = readonly string[];

/** Splits the output at its headings, and fits each part to the screen by dropping lines from the middle. */
function splitScenes(output: string): readonly Scene[] {
  const parts = output.split(/^(?=▶ )/m).filter(isHeading);
  return parts.map((part) => {
    const lines = part
      .trimEnd()
      .split("\n")
      .map((line) => (line.length > columns ? `${line.slice(0, columns - 1)}…` : line));
    return lines.length <= rows ? lines : [...lines.slice(0, 4), "…", ...lines.slice(5 - rows)];
  });
}

/** Computes when each line appears and disappears, in seconds from the start. */
function schedule(scenes: readonly Scene[]) {
  let seconds = 0;
  const lines = scenes.flatMap((scene) => {
    const appearing = scene.map((text, row) => {
      const from = seconds;
      seconds += isHeading(text) || isCommand(text) ? secondsPerCommand : secondsPerLine;
      return { text, row, scene, from };
    });
    seconds += secondsAfterScene;
    return appearing.map((line) => ({ ...line, to: seconds }));
  });
  return { lines, totalSeconds: seconds };
}
