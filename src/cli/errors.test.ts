import { describe, expect, test } from "bun:test";
import { ApiError, notFound } from "#api/index.ts";
import { describeError, AggregateCommandError, throwIfAnyErrors, UsageError } from "./errors.ts";

describe("errors", () => {
  const missing = notFound({ group: "", resource: "pods" } as never, "web");

  test("an API server error is printed in kubectl's format", () => {
    expect(missing).toBeInstanceOf(ApiError);
    expect(describeError(missing)).toBe('Error from server (NotFound): pods "web" not found');
  });
  test("a usage error is printed without a stack trace", () =>
    expect(describeError(new UsageError("do this"))).toBe("error: do this"));
  test("a system call error is printed without a stack trace", () => {
    const error = Object.assign(new TypeError("EACCES: permission denied, open 'x'"), { code: "EACCES" });
    expect(describeError(error)).toBe("error: EACCES: permission denied, open 'x'");
  });
  test("an unexpected error is printed with its stack trace", () => {
    expect(describeError(new TypeError("undefined is not a function"))).toMatch(/\n +at .*\nThis is a bug in kubun/s);
  });
  test("several errors are all printed", () => {
    expect(() => throwIfAnyErrors([])).not.toThrow();
    expect(() => throwIfAnyErrors([missing])).toThrow(missing);
    expect(describeError(new AggregateCommandError([missing, new UsageError("two")]))).toBe(
      'Error from server (NotFound): pods "web" not found\nerror: two',
    );
  });
});
