/** Returns an API server's error response. The message repeats the reason. */
export const statusResponse = (code: number, reason: string): Response =>
  Response.json(
    { kind: "Status", apiVersion: "v1", metadata: {}, status: "Failure", code, reason, message: reason },
    { status: code },
  );
