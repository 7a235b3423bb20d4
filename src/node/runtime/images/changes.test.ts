import { expect, test } from "bun:test";
import { applyDockerfileChanges } from "./changes.ts";

test("image change instructions follow Dockerfile semantics", () => {
  const changes = [
    'ENTRYPOINT ["/web", "--port", "80"]',
    "cmd echo $HOME",
    `ENV A=1 B="two words" C='$A' D=\\$A\nENV OLD all the rest`,
    "ENV A=${A}0 PATH=/opt/bin:$PATH",
    "WORKDIR /srv",
    "WORKDIR web$A",
    "USER 1000:1000",
    "EXPOSE 80 53/UDP",
    'LABEL "a b"=c',
    'VOLUME ["/data"]',
    "STOPSIGNAL SIGINT",
  ];
  expect(applyDockerfileChanges(changes)).toEqual({
    Entrypoint: ["/web", "--port", "80"],
    Cmd: ["/bin/sh", "-c", "echo $HOME"],
    Env: [
      "A=10",
      "B=two words",
      "C=$A",
      "D=$A",
      "OLD=all the rest",
      "PATH=/opt/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
    ],
    WorkingDir: "/srv/web10",
    User: "1000:1000",
    ExposedPorts: { "80/tcp": {}, "53/udp": {} },
    Labels: { "a b": "c" },
    Volumes: { "/data": {} },
    StopSignal: "SIGINT",
  });
});

test.each([
  ["RUN make", "use one of CMD, ENTRYPOINT"],
  ["constructor x", "use one of"],
  ["USER", "USER needs a value"],
  ["USER a b", "expected exactly one value"],
  ["ENTRYPOINT ['/web']", "write a list as JSON"],
  ["ENV A", "expected name=value"],
  ['ENV A="open', "a quote is not closed"],
  ["EXPOSE 70000", "expected ports such as"],
])("rejects %s", (change, message) => {
  expect(() => applyDockerfileChanges([change])).toThrow(`--change ${JSON.stringify(change)}: ${message}`);
});
