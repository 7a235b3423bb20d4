/** Converts between UTF-8 text and a Secret's values, also in browsers without `Uint8Array.fromBase64`. */

export const decodeSecretText = (base64 = ""): string => new TextDecoder().decode(Uint8Array.fromBase64(base64));

export const encodeSecretText = (text: string): string => new TextEncoder().encode(text).toBase64();
