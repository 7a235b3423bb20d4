/** Where port forwarding finds the programs of a pod. */
import { RuntimeError } from "./types.ts";

/** Tries 127.0.0.1, and then ::1 for programs that listen on IPv6 only. Rejects with the error of the first attempt. */
export async function dialLoopback<T>(port: number, connect: (hostname: string) => Promise<T>): Promise<T> {
  try {
    return await connect("127.0.0.1").catch((error: unknown) => connect("::1").catch(() => Promise.reject(error)));
  } catch (error) {
    const { code, message } = error as { readonly code?: string; readonly message: string };
    const why = code === "ECONNREFUSED" ? "connection refused" : message;
    throw new RuntimeError("NotRunning", `dial tcp4 127.0.0.1:${port}: connect: ${why}`, error);
  }
}
