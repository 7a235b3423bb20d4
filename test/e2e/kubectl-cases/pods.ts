/** Commands for pods: run, logs, exec, attach, cp, port-forward, events, debug. */
import { expect } from "bun:test";
import { existsSync, readFileSync } from "node:fs";
import type { Kubectl, KubectlCase } from "../kubectl-client.ts";
import { eventually } from "../../support/eventually.ts";
import { busyboxImage } from "../images.ts";
import { idleScript } from "./workloads.ts";

async function startPod(k: Kubectl, name: string, script = idleScript, ...flags: readonly string[]): Promise<void> {
  await k.must(["run", name, `--image=${busyboxImage}`, ...flags, "--", "sh", "-c", script]);
  await k.must(`wait pod/${name} --for=condition=Ready --timeout=60s`);
}

export const podCases: readonly KubectlCase[] = [
  {
    name: "run: flags, dry run, overrides",
    async run(k) {
      const flags = `--image=${busyboxImage} --labels=a=b --env=K=V --port=80 --restart=OnFailure`;
      await k.must(`run ran ${flags} --command -- sh -c '${idleScript.replaceAll("'", "")}'`);
      const path = "{.metadata.labels.a} {.spec.containers[0].env[0].value} {.spec.restartPolicy}";
      expect(await k.value("pod ran", path)).toBe("b V OnFailure");
      const dry = JSON.parse(await k.must(`run dry --image=x --dry-run=client -o json`)) as { kind: string };
      expect(dry.kind).toBe("Pod");
      const overrides = JSON.stringify({ spec: { hostname: "other" } });
      const server = ["run", "dry", "--image=x", `--overrides=${overrides}`, "--dry-run=server", "-o", "json"];
      expect(JSON.parse(await k.must(server))).toMatchObject({ spec: { hostname: "other", enableServiceLinks: true } });
      await k.must("delete pod ran --now");
    },
  },
  {
    name: "run --rm, with input and with a terminal",
    differs: true,
    async run(k) {
      const flags = `run --rm -i once --restart=Never --image=${busyboxImage} --`;
      // kubectl reads earlier output from the log, and may show it twice.
      const { code, stdout } = await k.run([...flags.split(" "), "sh", "-c", "read line; echo got $line"], {
        stdin: "this\n",
      });
      expect([code, stdout]).toEqual([0, expect.stringContaining("got this")]);
      expect(await k.fails("get pod once")).toContain("NotFound");
      const inTerminal = `run --rm -it once --restart=Never --image=${busyboxImage} -- sh -c 'read x; tty; echo $x'`;
      const terminal = await k.inTerminal(inTerminal, "this\n");
      expect([terminal.code, terminal.stdout]).toEqual([0, expect.stringMatching(/\/dev\/pts\/\d+\r\nthis\r\n/)]);
    },
  },
  {
    name: "logs and their flags",
    async run(k) {
      const script = `echo one; echo two >&2; echo three; touch /tmp/done; ${idleScript}`;
      await startPod(k, "logged", script, "--labels=app=logged");
      await eventually("three lines", async () => (await k.must("logs logged")).split("\n").length === 4);
      expect((await k.must("logs logged")).split("\n").sort()).toEqual(["", "one", "three", "two"]);
      expect((await k.must("logs logged --tail=1")).split("\n")).toHaveLength(2);
      expect(await k.must("logs logged --timestamps --tail=1")).toMatch(/^\d{4}-\d\d-\d\dT[\d:.]+Z \w+\n$/);
      expect(await k.must("logs logged --limit-bytes=3")).toHaveLength(3);
      expect(await k.must("logs logged --since=1h")).toContain("three");
      expect(await k.must("logs logged --since-time=2100-01-01T00:00:00Z")).toBe("");
      expect(await k.must("logs -l app=logged --prefix --tail=-1")).toContain("[pod/logged/logged] one");
      expect(await k.must("logs logged --all-containers")).toContain("two");
      expect(await k.must("logs logged -c logged --tail=1")).not.toBe("");
      expect(await k.fails("logs logged -c nobody")).toContain("container nobody is not valid for pod logged");
      expect(await k.fails("logs logged --previous")).toContain("previous terminated container");
      expect(await k.fails("logs nobody")).toContain('pods "nobody" not found');
      await k.must("delete pod logged --now");
    },
  },
  {
    name: "logs -f to the end, logs --previous",
    async run(k) {
      const restarts = `if [ -e /data/again ]; then echo second; ${idleScript}; else touch /data/again; echo first; fi`;
      const pod = {
        apiVersion: "v1",
        kind: "Pod",
        metadata: { name: "again" },
        spec: {
          containers: [
            {
              name: "main",
              image: busyboxImage,
              command: ["sh", "-c", restarts],
              volumeMounts: [{ name: "data", mountPath: "/data" }],
            },
          ],
          volumes: [{ name: "data", emptyDir: {} }],
        },
      };
      await k.must("create -f -", { stdin: JSON.stringify(pod) });
      await k.must("wait pod/again --for=jsonpath={.status.containerStatuses[0].restartCount}=1 --timeout=60s");
      expect(await k.must("logs again --previous")).toBe("first\n");
      await using follower = k.start("logs -f again");
      await follower.prints(/second/);
      await k.must("delete pod again");
      expect([await follower.ended(), follower.stdout]).toEqual([0, "second\n"]);
    },
  },
  {
    name: "exec: output, input, exit codes, containers, a terminal",
    differs: true,
    async run(k) {
      await startPod(k, "inside");
      expect(await k.must("exec inside -- echo hello")).toBe("hello\n");
      const both = await k.run(["exec", "inside", "--", "sh", "-c", "echo out; echo err >&2; exit 7"]);
      expect([both.code, both.stdout, both.stderr]).toEqual([
        7,
        "out\n",
        expect.stringMatching(/^err\n(command terminated with exit code 7\n)?/),
      ]);
      const much = "0123456789abcdef".repeat(16 * 1024);
      expect(await k.must("exec -i inside -- cat", { stdin: much })).toBe(much);
      expect((await k.inTerminal("exec -it inside -- tty")).stdout).toContain("/dev/pts/");
      expect((await k.inTerminal("exec -it inside -- sh -c 'exit 4'")).code).toBe(4);
      expect(await k.fails("exec inside -c nobody -- true")).toContain("container nobody is not valid for pod inside");
      expect(await k.fails("exec inside -- /no/such/file")).toContain("no such file");
      expect(await k.fails("exec nobody -- true")).toContain('pods "nobody" not found');
      await k.must("delete pod inside --now");
    },
  },
  {
    name: "attach: output, and input with -i",
    differs: true,
    async run(k) {
      const script = "while read line; do echo you said $line; done; echo bye";
      const pod = {
        apiVersion: "v1",
        kind: "Pod",
        metadata: { name: "talker" },
        spec: {
          restartPolicy: "Never",
          containers: [
            { name: "main", image: busyboxImage, command: ["sh", "-c", script], stdin: true, stdinOnce: true },
          ],
        },
      };
      await k.must("create -f -", { stdin: JSON.stringify(pod) });
      await k.must("wait pod/talker --for=condition=Ready --timeout=60s");
      await using attached = k.start("attach -i talker");
      attached.write("this\n");
      await attached.prints(/you said this/);
      attached.write("that\n");
      await attached.prints(/you said that/);
      attached.closeInput();
      expect(await attached.ended()).toBe(0);
      await k.must("wait pod/talker --for=jsonpath={.status.phase}=Succeeded --timeout=30s");
      expect(await k.must("logs talker")).toBe("you said this\nyou said that\nbye\n");
    },
  },
  {
    name: "cp in both directions, files and folders",
    differs: true,
    async run(k) {
      await startPod(k, "copied");
      const file = k.file("cp/file.txt", "some text\n");
      k.file("cp/deeper/other.txt", "other text\n");
      await k.must(`cp ${file} copied:/tmp/there.txt`);
      expect(await k.must("exec copied -- cat /tmp/there.txt")).toBe("some text\n");
      await k.must(`cp ${k.directory}/cp ${k.namespace}/copied:/tmp/folder`);
      expect(await k.must("exec copied -- cat /tmp/folder/deeper/other.txt")).toBe("other text\n");
      await k.must(`cp copied:/tmp/folder ${k.directory}/back -c copied`);
      expect(readFileSync(`${k.directory}/back/deeper/other.txt`, "utf8")).toBe("other text\n");
      // kubectl does not always print this error, because of an internal race.
      await k.run(`cp copied:/tmp/nothing ${k.directory}/nothing`);
      expect(existsSync(`${k.directory}/nothing`)).toBe(false);
      await k.must("delete pod copied --now");
    },
  },
  {
    name: "port-forward to a pod, a deployment and a service",
    differs: true,
    async run(k) {
      const serve = `echo served > /tmp/index.html; trap 'exit 0' TERM; httpd -f -p 8080 -h /tmp & wait`;
      const container = ["--", "sh", "-c", serve];
      await k.must(["create", "deployment", "served", `--image=${busyboxImage}`, "--port=8080", ...container]);
      await k.must("rollout status deploy/served --timeout=60s");
      await k.must("expose deploy served --port=80 --target-port=8080");
      const pod = (await k.must("get pod -l app=served -o name")).trim();
      for (const target of [`${pod} :8080`, "deploy/served :8080", "service/served :80"]) {
        await using forward = k.start(`port-forward ${target}`);
        const [, port] = await forward.prints(/Forwarding from 127\.0\.0\.1:(\d+)/);
        const get = async () =>
          (await fetch(`http://127.0.0.1:${port}/`, { headers: { connection: "close" }, keepalive: false })).text();
        await eventually(`${target} answers`, async () => (await get()) === "served\n");
        expect(await Promise.all([get(), get(), get()])).toEqual(["served\n", "served\n", "served\n"]);
      }
      expect(await k.fails("port-forward pod/nobody :80")).toContain('pods "nobody" not found');
      await k.must("delete deploy served");
    },
  },
  {
    name: "events and get events",
    async run(k) {
      await startPod(k, "eventful");
      const events = await eventually("the last event is there", async () => {
        const text = await k.must("events --for pod/eventful");
        return text.includes("Started") ? text : undefined;
      });
      for (const reason of ["Scheduled", "Pulled", "Created", "Started"]) expect(events).toContain(reason);
      expect((await k.run("events --types=Warning --for pod/eventful")).stdout).not.toContain("Started");
      const selector = "--field-selector=involvedObject.name=eventful,reason=Started";
      expect(await k.must(`get events ${selector}`)).toMatch(/Normal +Started +pod\/eventful/);
      expect(await k.must("get events --sort-by=.metadata.creationTimestamp -o name")).toContain("event/eventful.");
      expect(await k.must("get events.events.k8s.io -o name")).toContain("event.events.k8s.io/eventful.");
      expect(await k.must("describe pod eventful")).toMatch(/Events:[^]*Started/);
      await k.must("delete pod eventful --now");
    },
  },
  {
    name: "debug with a copy of the pod, an ephemeral container, and on the node",
    async run(k) {
      await startPod(k, "broken");
      const command = ["--", "sh", "-c", idleScript];
      const copy = [
        "debug",
        "broken",
        "--copy-to=broken-copy",
        `--image=${busyboxImage}`,
        "-c",
        "tools",
        "--same-node",
      ];
      await k.must([...copy, "--share-processes", ...command]);
      await k.must("wait pod/broken-copy --for=condition=Ready --timeout=60s");
      expect(await k.must("exec broken-copy -c tools -- ps")).toContain("sleep 3600");
      await k.must(["debug", "broken", `--image=${busyboxImage}`, "--target=broken", "-c", "inside", ...command]);
      const running = "--for=jsonpath={.status.ephemeralContainerStatuses[0].state.running}";
      await k.must(["wait", "pod/broken", running, "--timeout=60s"]);
      // The ephemeral container sees its target's process as PID 1.
      const mountsOf = (container: string) => k.must(`exec broken -c ${container} -- readlink /proc/1/ns/mnt`);
      expect(await mountsOf("inside")).toBe(await mountsOf("broken"));
      const node = (await k.must("get nodes -o name")).trim();
      const onNode = await k.run(["debug", node, `--image=${busyboxImage}`, ...command]);
      const [, name = ""] = /Creating debugging pod (\S+) with/.exec(onNode.stdout + onNode.stderr) ?? [];
      await k.must(`wait pod/${name} --for=condition=Ready --timeout=60s`);
      expect(await k.must(`exec ${name} -- ls /host`)).toContain("etc");
      await k.must(`delete pod broken broken-copy ${name} --now`);
    },
  },
];
