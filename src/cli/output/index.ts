/** Formats a command's output. */
export { dryRunNote, formatData, formatList, isDataFormat } from "./format.ts";
export { LinePrefixer } from "./lines.ts";
export { formatTable } from "./table.ts";
export { formatUserCommand, oneLine, wrapParagraph, paragraphWithCommand } from "./text.ts";
