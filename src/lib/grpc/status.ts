/** gRPC status codes, as carried by RpcError. */

export const grpcCodes = {
  OK: 0,
  Canceled: 1,
  Unknown: 2,
  InvalidArgument: 3,
  DeadlineExceeded: 4,
  NotFound: 5,
  AlreadyExists: 6,
  PermissionDenied: 7,
  ResourceExhausted: 8,
  FailedPrecondition: 9,
  Aborted: 10,
  OutOfRange: 11,
  Unimplemented: 12,
  Internal: 13,
  Unavailable: 14,
  DataLoss: 15,
  Unauthenticated: 16,
} as const;

export type GrpcCode = keyof typeof grpcCodes;

export class RpcError extends Error {
  override readonly name = "RpcError";
  readonly code: GrpcCode;
  /** True if the server's handler certainly did not see the call, so it is safe to retry. */
  readonly isUnsent: boolean;

  constructor(
    code: GrpcCode,
    message: string,
    options: { readonly isUnsent?: boolean; readonly cause?: unknown } = {},
  ) {
    super(message, { cause: options.cause });
    this.code = code;
    this.isUnsent = options.isUnsent ?? false;
  }
}

const names = new Map<number, GrpcCode>(Object.entries(grpcCodes).map(([name, number]) => [number, name as GrpcCode]));

export function grpcCodeOf(number: number): GrpcCode {
  return names.get(number) ?? "Unknown";
}

const encoder = new TextEncoder();

/** In `grpc-message`, bytes outside printable ASCII, and `%`, are percent-encoded. */
export function encodeGrpcMessage(text: string): string {
  let encoded = "";
  for (const byte of encoder.encode(text)) {
    const isPlain = byte >= 0x20 && byte <= 0x7e && byte !== 0x25;
    encoded += isPlain ? String.fromCharCode(byte) : `%${byte.toString(16).toUpperCase().padStart(2, "0")}`;
  }
  return encoded;
}

export function decodeGrpcMessage(encoded: string): string {
  try {
    return decodeURIComponent(encoded);
  } catch {
    return encoded;
  }
}
