import { describe, expect, test } from "bun:test";
import { toConnectionError, unauthorizedErrorOf } from "./connection-errors.ts";

describe("connection error messages", () => {
  const endpoint = { server: "https://host:6443", kubeconfig: "/kc", credentials: {} };
  const words = (code: string, message = "x") =>
    (toConnectionError(Object.assign(new Error(message), { code }), endpoint) as Error).message;

  test("each cause has its own message", () => {
    expect(words("ECONNREFUSED")).toContain(
      'nothing listens on https://host:6443 (from /kc); run "agent status" on that machine',
    );
    expect(words("EAI_AGAIN")).toContain("cannot be resolved");
    expect(words("EHOSTUNREACH")).toContain("cannot be reached");
    expect(words("CERT_HAS_EXPIRED")).toContain("has expired");
    expect(words("ERR_TLS_CERT_ALTNAME_INVALID")).toContain("is for other names");
    expect(words("SELF_SIGNED_CERT_IN_CHAIN")).toContain("is not signed by the CA in /kc");
    expect(words("UNABLE_TO_VERIFY_LEAF_SIGNATURE")).toContain("is not signed by the CA in /kc");
    expect(words("EWEIRD", "something else")).toBe("https://host:6443: something else");
  });
  test("a non-connection error is returned unchanged", () => {
    const error = new Error("mine");
    expect(toConnectionError(error, endpoint)).toBe(error);
  });
  test("missing credentials and rejected credentials have different messages", () => {
    expect(unauthorizedErrorOf(endpoint).message).toContain("/kc has none");
    expect(unauthorizedErrorOf({ ...endpoint, credentials: { token: "x" } }).message).toContain("does not accept");
  });
});
