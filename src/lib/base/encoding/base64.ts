/** Reports whether the text is padded base64 without white space. A pattern that repeats a group of four is much slower. */
export const isBase64 = (text: string): boolean => text.length % 4 === 0 && /^[A-Za-z0-9+/]*={0,2}$/.test(text);
