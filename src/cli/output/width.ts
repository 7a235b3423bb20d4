/** Returns the number of columns that the text takes on a terminal. */
export const widthOf = (text: string): number => Bun.stringWidth(text);
