import { expect, test } from "bun:test";
import { repositoryNameOf } from "./source.ts";

test.each([
  "git@git.example:team/shop.git",
  "ssh://git@git.example:2222/team/shop",
  "https://ci:to@ken@git.example/team/shop.git/",
])("the Git remote %s is recorded without its protocol and credentials", (remote) =>
  expect(repositoryNameOf(remote)).toBe("git.example/team/shop"),
);
