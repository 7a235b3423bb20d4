import { splitByMatches } from "../../model/log-lines.ts";

interface LogTextProps {
  /** `pod/container`. */
  readonly source: string;
  readonly label: string;
  /** Consecutive numbers select different colors. */
  readonly colorIndex: number;
  readonly text: string;
  readonly filter: string;
}

const sourceColors = 6;

/** Shows a log line after its source, and highlights the filter's matches. */
export function LogText({ source, label, colorIndex, text, filter }: LogTextProps) {
  return (
    <>
      <span class="log-source" style={{ color: `var(--series-${colorIndex % sourceColors})` }} title={source}>
        {label}{" "}
      </span>
      {splitByMatches(text, filter).map((piece, at) => (at % 2 === 1 ? <mark>{piece}</mark> : piece))}
    </>
  );
}
