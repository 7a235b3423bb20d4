import type { Io } from "./io.ts";

/** Prints text with kubun's own colours or cursor movements. All other parts of the text must have passed `oneLine`. */
export function writeStyled(io: Pick<Io, "write">, to: "stdout" | "stderr", text: string): void {
  void io.write(new TextEncoder().encode(text), to);
}
