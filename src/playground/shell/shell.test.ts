import { expect, test } from "bun:test";
import { shellPrograms, type ShellHost } from "./index.ts";
import { runCommand } from "./shell.ts";

async function run(script: string, sleepsMax = Infinity) {
  const files = new Map([["/a", "one\ntwo\nthree\n"]]);
  const ending = new AbortController();
  let sleeps = 0;
  const system: ShellHost = {
    programs: shellPrograms,
    env: { HOSTNAME: "web-1", LIST: " a  b " },
    signal: ending.signal,
    fetch: async (url, init) =>
      new Response(`${init?.method} ${String(url)}\n${(init?.body as string | undefined) ?? ""}`),
    lookup: (name) => (name === "web" ? "10.43.0.7" : undefined),
    now: () => new Date(0),
    readFile: (path) => files.get(path),
    listFiles: () => [...files.keys()],
    writeFile: (path, text) => void files.set(path, text),
    sleep: async () => {
      if (++sleeps >= sleepsMax) ending.abort();
    },
  };
  let text = "";
  const print = (more: string) => {
    text += more;
  };
  return { code: await runCommand(system, ["sh", "-c", script], { input: "", out: print, error: print }), text };
}

test.each([
  [`echo a  "b  c" 'd $e' f\\ g`, "a b  c d $e f g\n"],
  [`echo x$LIST"$LIST" "" $NONE.`, "x a b  a  b   .\n"],
  ["A=$(echo 1 2); echo ${A}3 $(hostname)", "1 23 web-1\n"],
  ["false && echo no || echo $?", "1\n"],
  ["for i in $(seq 3); do echo -n $i; done", "123"],
  ["if [ -f /a ]; then echo yes; else echo no; fi\nif test a = b\nthen echo yes; fi # the end", "yes\n"],
  ["until [ -f /b ]; do echo waits; touch /b; done", "waits\n"],
  ["echo 1 > /b; echo 2 >> /b; cat /b /none 2>/dev/null; cat /b", "1\n2\n"],
  ["[[ -r /a ]] && expr 7 % 4", "3\n"],
  ["cat /a | grep t | tail -n 1", "three\n"],
  ["echo -n 한 | base64 | base64 -d", "한"],
  ["wget -q -O - web:80/a; curl -X PUT http://web", "GET http://web/a\nPUT http://web/\n"],
  ["curl -sXPUT --data-binary @/a web", "PUT http://web/\none\ntwo\nthree\n"],
  ["cat /a | curl --data @- web", "POST http://web/\nonetwothree"],
  ["curl -so /dev/null -w '%{http_code}' web", "200"],
  ["wget --timeout=2 -qO /b web; echo saved; cat /b", "saved\nGET http://web/\n"],
  ["curl -v web", "Warning: -v is not simulated, and is ignored\nGET http://web/\n"],
])("%j prints %j", async (script, text) => {
  expect(await run(script)).toEqual({ code: 0, text });
});

test.each([
  ["exit 3; echo no", 3, ""],
  ["nslookup db", 1, "NXDOMAIN"],
  ["vi", 127, "not found"],
  ["constructor", 127, "not found"],
  ["echo 'a", 2, "not closed"],
  ["sleep 1 &", 2, 'does not understand "&"'],
  ["while true; echo", 2, '"do" is missing'],
  ["echo " + "$(".repeat(100), 2, "nested too deeply"],
  ["echo sh /b > /b; sh /b", 1, "nested too deeply"],
  ["A=x; while true; do A=$A$A; done", 1, "too long"],
])("%j fails with %d", async (script, code, text) => {
  expect(await run(script)).toEqual({ code, text: expect.stringContaining(text) });
});

test.each(["while true; do :; done", "while :; do sleep 0; done", "while sh -c true; do done"])(
  "%j does not block timers, and exits on shutdown",
  async (script) => {
    expect((await run(script, 200)).code).toBe(130);
  },
);
