import { expect, test } from "bun:test";
import type { Attributes } from "./attributes.ts";
import {
  type AuthorizerMode,
  createAuthorizer,
  type MaybeAsyncDecision,
  type AuthorizationDecision,
} from "./authorizer.ts";

const user = { username: "jane", groups: [] };
const attributes: Attributes = { type: "path", verb: "get", path: "/x" };
const nothing = { allowed: false, reason: "" };

const mode = (answer: MaybeAsyncDecision<AuthorizationDecision | undefined>): AuthorizerMode => ({
  authorize: () => answer,
  rulesFor: () => undefined,
});
const decide = (...answers: readonly MaybeAsyncDecision<AuthorizationDecision | undefined>[]) =>
  createAuthorizer(() => answers.map(mode)).authorize(user, attributes);

test("the first authorizer to allow or deny wins, and later authorizers are not consulted", async () => {
  const unasked = {
    ...mode(undefined),
    authorize: (): AuthorizationDecision => {
      throw new Error("asked");
    },
  };
  const firstThen = (answer: MaybeAsyncDecision<AuthorizationDecision>) =>
    createAuthorizer(() => [mode(undefined), mode(nothing), mode(answer), unasked]).authorize(user, attributes);
  for (const answer of [
    { allowed: true, reason: "yes" },
    { allowed: false, denied: true, reason: "no" },
  ]) {
    expect(firstThen(answer)).toEqual(answer);
    expect(await firstThen(Promise.resolve(answer))).toEqual(answer);
  }
});

test("without a webhook the decision is synchronous", () => {
  expect(decide({ allowed: false, reason: "a" }, undefined, { allowed: false, reason: "b" })).toEqual({
    allowed: false,
    reason: "a\nb",
  });
});

test("a denial includes the errors of authorizers that had no opinion", async () => {
  const failing = Promise.resolve({ ...nothing, error: "down" });
  expect(await decide(failing, nothing)).toEqual({ ...nothing, error: "down" });
  expect(await decide(failing, { ...nothing, error: "also" })).toEqual({ ...nothing, error: "[down, also]" });
  expect(await decide(failing, { allowed: true, reason: "" })).toEqual({ allowed: true, reason: "" });
});
