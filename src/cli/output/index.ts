/** Formats a command's output. */
export { dryRunNote, formatData, formatList, isDataFormat, nameOf } from "./format.ts";
export { LinePrefixer } from "./lines.ts";
export { formatTable } from "./table.ts";
export { asTyped, oneLine, paragraph, paragraphWithCommand } from "./text.ts";
