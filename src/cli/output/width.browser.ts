/** Browsers have no table of widths. Hangul, Chinese and Japanese characters and emoji take two columns. */
const wide = /[\p{sc=Hangul}\p{sc=Han}\p{sc=Hiragana}\p{sc=Katakana}\p{Emoji_Presentation}]/gu;

export const widthOf = (text: string): number => text.replaceAll(/\p{M}/gu, "").replaceAll(wide, "xx").length;
