/** Follows a new user's workflow: from an image to an HTTPS address, then inspecting and changing the application. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { linkSync, mkdirSync, readFileSync, readlinkSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { probeHttpsHost } from "#features/ingress/cli/https.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { agentPath, Cluster, skipReason, run } from "./harness.ts";
import { busyboxImage, importBusybox } from "./images.ts";

describe.skipIf(cannotRun(skipReason))("everyday commands", () => {
  const scratch = testDirectory();
  const kubeconfig = join(scratch, "written.kubeconfig");
  let cluster: Cluster;
  let deployed: string;

  const server = 'trap "exit 0" TERM; echo $GREETING > /tmp/index.html; httpd -p 8080 -h /tmp; sleep 100000 & wait';
  const deployShop = (...flags: string[]) =>
    must("deploy", "shop", "--image", busyboxImage, "--port", "8080", ...flags, "--", "sh", "-c", server);

  beforeAll(async () => {
    cluster = new Cluster(["--node-name", "n1", "--write-kubeconfig", kubeconfig, "--https-port", "8443"]);
    await cluster.start();
    await importBusybox(cluster);
    deployed = await deployShop("-e", "GREETING=hello");
  });

  afterAll(async () => {
    await cluster?.[Symbol.asyncDispose]();
  });

  const cli = (...args: string[]) => run([agentPath, ...args], { env: { KUBECONFIG: kubeconfig } });

  /** Returns the stdout of a command that must succeed. */
  async function must(...args: string[]): Promise<string> {
    const { code, stderr, stdout } = await cli(...args);
    if (code !== 0) throw new Error(`agent ${args.join(" ")}: code ${code}\n${stderr}${stdout}`);
    return stdout;
  }

  describe("deploy", () => {
    test("prints the commands for accessing the application", async () => {
      expect(deployed).toEndWith(
        "Next:\n  agent certs ingress-ca > kubun-ca.crt\n  curl --cacert kubun-ca.crt https://shop.localhost:8443/\n",
      );
      const target = { address: "127.0.0.1", port: 8443, host: "shop.localhost" };
      await eventually("the host answers", async () => {
        const { stdout: ca } = await cli("certs", "ingress-ca");
        return (await probeHttpsHost({ ...target, ca }, AbortSignal.timeout(10_000)).catch(() => 0)) === 200;
      });
    });

    test("is idempotent", async () => {
      expect((await deployShop("-e", "GREETING=hello", "--no-wait")).match(/ unchanged\n/g)).toHaveLength(3);
    });

    test("reports a crash with its last logs, as status does, until a fixed version is deployed", async () => {
      const flags = ["deploy", "worker", "--image", busyboxImage];
      const failed = await cli(...flags, "--port", "80", "--", "sh", "-c", "echo no database; exit 3");
      expect(failed).toMatchObject({
        code: 1,
        stderr: expect.stringMatching(/exiting with code 3[^]*\n {2}no database\n/),
      });
      await eventually("status names the crash", async () => {
        const { code, stdout } = await cli("status");
        return code === 1 && stdout.includes("CRITICAL  Deployment default/worker");
      });
      const repaired = await must(...flags, "--port", "8080", "--internal", "-v", "/data", "--", "sh", "-c", server);
      expect(repaired).toContain("ingress.networking.k8s.io/worker deleted");
      await eventually("no problems", async () => (await cli("status")).code === 0);
      await must("delete", "deploy,svc", "worker");
    });

    test("a broken update leaves the previous version serving", async () => {
      const broken = await cli("deploy", "shop", "--image", busyboxImage, "--port", "8080", "--", "/no/such");
      expect(broken.stderr).toMatch(/cannot be started[^]*The previous version is still serving/);
      await deployShop("-e", "GREETING=hello");
      await eventually("the broken pod is gone", async () => !(await shopPod()).includes("\n"));
    });

    test("does not take over objects that it does not own", async () => {
      const { stderr } = await cli("deploy", "kubernetes", "--image", busyboxImage, "--port", "80");
      expect(stderr).toContain('service/kubernetes exists, and was not created by "agent deploy"');
      expect((await cli("get", "deploy/kubernetes")).stderr).toContain("NotFound");
    });
  });

  test("commands find the node of the kubeconfig that --write-kubeconfig wrote", async () => {
    expect(JSON.parse((await cli("status", "-o", "json")).stdout).node.dataDirectory).toBe(cluster.dataDirectory);
    expect(await must("image", "list")).toContain(busyboxImage);
  });

  test("label, annotate, patch, taint and cordon match kubectl's output and effects", async () => {
    const lines = [
      "label cm twin a=1 b=2",
      "label cm/twin a=3",
      "label cm twin a=3 c- --overwrite",
      "label cm -l b=2 b-",
      "annotate cm twin note=x=y",
      "annotate cm twin note=z",
      'patch cm twin -p {"data":{"k":"v"}}',
      'patch cm twin --type json -p [{"op":"test","path":"/data/k","value":"v"}]',
      "taint node n1 gpu=yes:PreferNoSchedule",
      "taint node n1 gpu=no:PreferNoSchedule",
      "taint node n1 gpu-",
      "cordon n1",
      "cordon n1",
      "uncordon n1",
    ];
    const transcript = async (program: (args: string[]) => ReturnType<typeof run>) => {
      await cluster.must(["create", "configmap", "twin"]);
      const results = [];
      for (const line of lines) {
        const { code, stdout, stderr } = await program(line.split(" "));
        results.push({ line, code, stdout, stderr });
      }
      const state = await cluster.must([
        "get",
        "cm/twin",
        "-o",
        "jsonpath={.metadata.labels}{.metadata.annotations}{.data}",
      ]);
      await cluster.must(["delete", "cm/twin"]);
      return { results, state };
    };
    expect(await transcript((args) => cli(...args))).toEqual(await transcript((args) => cluster.kubectl(args)));
  });

  test.each(["-i", "-it"])("run %s prints a short command's output once, and returns its exit code", async (flag) => {
    // The delays let the output fall before, into and after the moment of attaching.
    for (const [index, seconds] of ["0", "0.02", "0.05", "0.1", "0.2", "1"].entries()) {
      const pod = [`short${flag}${index}`, "--image", busyboxImage, "--restart=Never", "--rm", "-q", flag];
      const { code, stdout, stderr } = await cli(
        "run",
        ...pod,
        "--",
        "sh",
        "-c",
        `echo one; sleep ${seconds}; printf two; exit 3`,
      );
      expect([code, stdout.replaceAll("\r", "").trim()], stderr).toEqual([3, "one\ntwo"]);
    }
  });

  test("edit sends a patch, and reopens the editor on error", async () => {
    await cluster.must(["create", "configmap", "edited", "--from-literal=color=red"]);
    // The first run makes a mistake, while another user changes the object. The second run corrects the mistake.
    const editor = join(scratch, "editor");
    const script = `if grep -q '^# .*Invalid' "$1"; then sed -i 's/bad key:/color:/' "$1"
      else sed -i 's/color: red/bad key: blue/' "$1"; ${agentPath} label cm edited other=1 >/dev/null; fi`;
    writeFileSync(editor, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
    const edit = (EDITOR: string) =>
      run([agentPath, "edit", "cm/edited"], { env: { KUBECONFIG: kubeconfig, KUBE_EDITOR: EDITOR } });
    expect(await edit(editor)).toMatchObject({ code: 0, stdout: "configmap/edited edited\n" });
    expect(await cluster.must(["get", "cm/edited", "-o", "jsonpath={.data}{.metadata.labels}"])).toBe(
      '{"color":"blue"}{"other":"1"}',
    );
    expect(await edit("true")).toMatchObject({ code: 0, stderr: "Edit cancelled, no changes made.\n" });
  });

  test("diff has the exit codes of kubectl, and hides the values of Secrets", async () => {
    const file = join(scratch, "secret.json");
    const write = (changed: string) =>
      writeFileSync(
        file,
        JSON.stringify({
          apiVersion: "v1",
          kind: "Secret",
          metadata: { name: "compared" },
          data: { same: "c2FtZQ==", changed },
        }),
      );
    write("b2xk");
    await must("apply", "-f", file);
    expect(await cli("diff", "-f", file)).toMatchObject({ code: 0, stdout: "" });
    write("bmV3");
    const { code, stdout } = await cli("diff", "-f", file);
    expect([code, stdout.match(/^[-+] .*/gm)]).toEqual([
      1,
      ['-  changed: "*** (before)"', '+  changed: "*** (after)"'],
    ]);
    expect(stdout).not.toMatch(/b2xk|bmV3|c2FtZQ/);
    expect((await cli("diff", "-f", "/no/such")).code).toBe(2);
  });

  const shopPod = async () => (await must("get", "pods", "-l", "app=shop", "-o", "name")).trim().slice("pod/".length);

  test("cp copies a tree into a container and back, and port-forward serves it", async () => {
    const pod = await shopPod();
    const source = join(scratch, "tree");
    const back = join(scratch, "back");
    const deep = `${"long".repeat(40)}/file`;
    const content = crypto.getRandomValues(Buffer.alloc(3_000_000));
    mkdirSync(join(source, deep, ".."), { recursive: true });
    writeFileSync(join(source, deep), content, { mode: 0o755 });
    symlinkSync("/etc", join(source, "link"));
    await must("cp", source, `${pod}:/tmp`);
    expect(await must("exec", pod, "--", "readlink", "/tmp/tree/link")).toBe(`${readlinkSync(join(source, "link"))}\n`);
    expect(await cli("cp", `default/${pod}:/tmp/tree`, back)).toMatchObject({
      code: 0,
      stderr: 'warning: skipping symlink: "./tree/link"\n',
    });
    expect([readFileSync(join(back, deep)).equals(content), statSync(join(back, deep)).mode & 0o100]).toEqual([
      true,
      0o100,
    ]);
    linkSync(join(source, deep), join(source, "same"));
    await must("cp", source, `${pod}:/tmp/renamed`);
    await must("cp", join(source, "same"), `${pod}:/tmp/single`);
    await must("exec", pod, "--", "cmp", "/tmp/renamed/same", "/tmp/single");
    expect(await cli("cp", `${pod}:/no/such`, back)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("No such file"),
    });

    await using forwarder = Bun.spawn([agentPath, "port-forward", "svc/shop", ":8080"], {
      env: { KUBECONFIG: kubeconfig },
    });
    const first = new TextDecoder().decode((await forwarder.stdout.getReader().read()).value);
    const address = /^Forwarding from (\S+) -> 8080\n/.exec(first)?.[1];
    const answers = await Promise.all(
      [1, 2, 3].map(async () => (await fetch(`http://${address}/tree/${deep}`)).bytes()),
    );
    expect(answers.map((bytes) => content.equals(bytes))).toEqual([true, true, true]);
  });

  test("debug shares its target's process namespace, and attach connects to a process", async () => {
    const debug = ["debug", await shopPod(), "--image", busyboxImage];
    expect(await must(...debug, "--target", "shop", "--attach", "--", "ps")).toContain("httpd");
    await must(...debug, "-c", "echo", "-i", "--no-attach", "--", "sh", "-c", "read line; echo got $line");
    await eventually(
      "the container runs",
      async () => (await cli("exec", debug[1]!, "-c", "echo", "--", "true")).code === 0,
    );
    // Keep stdin open, because EOF would end the session.
    const command = [agentPath, "attach", "-qi", debug[1]!, "-c", "echo"];
    await using attached = Bun.spawn(command, { env: { KUBECONFIG: kubeconfig }, stdin: "pipe" });
    await attached.stdin.write("it\n");
    expect(await attached.stdout.text()).toBe("got it\n");
  });

  test("check runs node diagnostics, and the support bundle contains no secrets", async () => {
    const planted = (name: string) => `planted-${name}-7z3q`;
    const container = {
      name: "c",
      image: busyboxImage,
      env: [{ name: "A", value: planted("env") }],
      command: ["sh", "-c", `echo ${planted("command")}; echo made-$((6*7))-inside > /dev/termination-log; exit 1`],
    };
    const metadata = { name: "planted", annotations: { note: planted("annotation") } };
    const items = [
      { apiVersion: "v1", kind: "Secret", metadata, stringData: { key: planted("secret") } },
      { apiVersion: "v1", kind: "ConfigMap", metadata, data: { key: planted("config") } },
      { apiVersion: "v1", kind: "Pod", metadata, spec: { restartPolicy: "Never", containers: [container] } },
    ];
    await cluster.must(["apply", "-f", "-"], { stdin: JSON.stringify({ apiVersion: "v1", kind: "List", items }) });
    await must("wait", "pod/planted", "--for", "jsonpath={.status.phase}=Failed", "--timeout=60s");
    const tokens = [
      JSON.parse(await must("token", "create", "-o", "json")).token,
      (await cluster.must(["create", "token", "default"])).trim(),
    ];
    const log = join(scratch, "other.log");
    const archive = join(scratch, "support.tar.gz");
    const keys = [readFileSync(kubeconfig, "utf8"), readFileSync(join(cluster.dataDirectory, "pki", "ca.key"), "utf8")];
    writeFileSync(log, ["a line that stays", planted("secret"), planted("env"), ...tokens, ...keys].join("\n"));

    await must("support", archive, "--log", log);
    const read = async (...names: string[]) => (await run(["tar", "-xzOf", archive, "--wildcards", ...names])).stdout;
    const all = await read();
    const keyParts = [/client-key-data: (.{100})/.exec(keys[0]!)![1]!, keys[1]!.split("\n")[2]!];
    const secrets = ["-7z3q", btoa(planted("secret")), "made-42-inside", ...tokens, ...keyParts];
    expect(secrets.filter((secret) => all.includes(secret))).toEqual([]);
    expect(
      ["a line that stays", "apiserver_request_total", '"PodFailed"'].filter((text) => !all.includes(text)),
    ).toEqual([]);
    expect(JSON.parse(await read("*/check.json"))).toContainEqual(
      expect.objectContaining({ node: "n1", check: "cluster-dns", status: "ok" }),
    );
    expect(statSync(archive).mode & 0o077).toBe(0);
  });

  test("drain rejects an unmanaged pod, honors a PDB, and exits when all pods are evicted", async () => {
    await cluster.must(["run", "bare", "--image", busyboxImage, "--", "sh", "-c", server]);
    await must("wait", "pod/bare", "--for", "condition=Ready", "--timeout=60s");
    await cluster.must(["create", "pdb", "shop", "--selector=app=shop", "--min-available=1"]);
    const pod = await shopPod();
    expect((await cli("drain", "n1")).stderr).toContain("(use --force to override): default/bare\n");
    const blocked = await cli("drain", "n1", "--force", "--timeout", "1s");
    expect(blocked).toMatchObject({
      code: 1,
      stderr: expect.stringContaining(`pod default/${pod} must wait: Cannot evict`),
    });
    await must("delete", "pdb", "shop");
    expect(await must("drain", "n1", "--force", "--grace-period", "1")).toMatch(
      new RegExp(`pod/${pod} evicted\n[^]*node/n1 drained\n$`),
    );
    expect(await must("get", "pods", "-o", "name", "--field-selector", "spec.nodeName=n1")).toBe("");
  });
});
