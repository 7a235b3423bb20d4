/** Converts between UTF-8 text and a Secret's values, also in browsers without `Uint8Array.fromBase64`. */

export const decodeSecretText = (base64 = ""): string =>
  new TextDecoder().decode(Uint8Array.from(atob(base64), (character) => character.charCodeAt(0)));

export const encodeSecretText = (text: string): string =>
  btoa(Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join(""));
