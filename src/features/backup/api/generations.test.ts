import { expect, test } from "bun:test";
import {
  findPassword,
  generationOfPassword,
  passwordForGeneration,
  previousPasswords,
  repositoryDirectory,
  storageCredentialsOf,
  withNewPassword,
} from "./generations.ts";

test("a Secret keeps the password of every generation apart from its storage credentials", () => {
  const passwords = [btoa("sesame"), passwordForGeneration("0000000a", "x"), passwordForGeneration("0000000b", "y")];
  const data = passwords.reduce(withNewPassword, { AWS_KEY: "key" });
  expect(Object.keys(data)).toEqual(["AWS_KEY", "password", "former-password.initial", "former-password.0000000a"]);
  expect(["", "0000000a", "0000000b", "0000000c"].map((each) => findPassword(data, each))).toEqual([
    ...passwords,
    undefined,
  ]);
  expect(previousPasswords(data)).toEqual(passwords.slice(0, 2));
  expect(storageCredentialsOf(data)).toEqual([["AWS_KEY", "key"]]);
});

test.each([
  [" kubun.0123abcd.x", "m1.0123abcd"],
  ["my-kubun.0123abcd.x", "m1"],
  ["kubun.0.x", "m1"],
])("the password %p opens the directory %s", (password, directory) => {
  expect(repositoryDirectory("m1", generationOfPassword(btoa(password)))).toBe(directory);
});
