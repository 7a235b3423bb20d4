/** Returns the `kid` in the header of a JWT, without verifying it. Returns undefined for any other text. */
export function tokenKeyIdOf(token: string): unknown {
  try {
    const header = Uint8Array.fromBase64(token.split(".")[0], { alphabet: "base64url" });
    return (JSON.parse(new TextDecoder().decode(header)) as { readonly kid?: unknown }).kid;
  } catch {
    return undefined;
  }
}
