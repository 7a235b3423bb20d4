import { splitByMatches } from "../../model/log-lines.ts";

interface LogTextProps {
  /** `pod/container`. */
  readonly source: string;
  readonly label: string;
  readonly text: string;
  readonly filter: string;
}

const sourceColors = 6;

/** Shows a log line after its source, and highlights the filter's matches. */
export function LogText({ source, label, text, filter }: LogTextProps) {
  const color = [...source].reduce((sum, character) => sum + character.charCodeAt(0), 0) % sourceColors;
  return (
    <>
      <span style={{ color: `var(--series-${color})` }} title={source}>
        {label}{" "}
      </span>
      {splitByMatches(text, filter).map((piece, at) => (at % 2 === 1 ? <mark>{piece}</mark> : piece))}
    </>
  );
}
