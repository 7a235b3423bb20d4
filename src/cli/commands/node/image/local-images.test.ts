import { expect, test } from "bun:test";
import { deployHint } from "./local-images.ts";

test.each([
  [[5432], "a port that the image exposes", 5432],
  [[22, 443, 3000], "a port that the image exposes", 3000],
  [[], "the port that the application listens on", 8080],
])("suggests how to run an image with the ports %j", (tcpPorts, which, port) => {
  const images = [
    { repoTags: ["docker.io/library/other:1"], tcpPorts: [81] },
    { repoTags: ["docker.io/library/my_shop:latest"], tcpPorts },
  ];
  const advice = deployHint("my_shop", images);
  expect(advice).toStartWith(`\nNext, with ${which}:\n`);
  expect(advice).toEndWith(` deploy my-shop --image my_shop --port ${port}\n`);
});
