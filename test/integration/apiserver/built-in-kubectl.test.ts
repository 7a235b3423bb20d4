/** Runs the same commands with the built-in kubectl and with the real one, each against its own API server. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseYamlDocuments } from "#api/index.ts";
import { runKubectl } from "#cli/portable/index.ts";
import { bufferIo } from "#cli/terminal/test-io.ts";
import { cannotRun } from "../../support/skip.ts";
import { testPki } from "./certificates.ts";
import { startServer } from "./harness.ts";
import { type Kubectl, kubectls, openKubectl } from "./kubectl.ts";

const stack = new AsyncDisposableStack();
let theirs: Kubectl;
let ours: Kubectl;

beforeAll(async () => {
  const open = async () => {
    const api = stack.use(await startServer({ admitsPods: true }));
    return stack.use(await openKubectl(api));
  };
  theirs = await open();
  ours = await open();
  const { admin } = await testPki();
  const files = {
    "files/a.conf": "\uFEFFlisten 80;\n",
    "files/b.bin": new Uint8Array([0xff, 0, 1]),
    "app.env": '# comment\r\n  A="quoted"\r\n\r\nB=x=y\r\n',
    "tls.crt": admin.certificate,
    "tls.key": admin.key,
    "cm.yaml": "{apiVersion: v1, kind: ConfigMap, metadata: {name: from-file}}",
  };
  mkdirSync(join(theirs.directory, "files"));
  for (const [name, content] of Object.entries(files)) writeFileSync(join(theirs.directory, name), content);
});

afterAll(() => stack.disposeAsync());

/** Words are separated by spaces. `␣` is a space inside a word, and `DIR` is the directory with the files. */
const wordsOf = (line: string) =>
  line.split(" ").map((word) => word.replaceAll("␣", " ").replace("DIR", theirs.directory));

async function runOurs(line: string) {
  const { io, text, errors } = bufferIo();
  const code = await runKubectl(io, ["--kubeconfig", join(ours.directory, "kubeconfig"), ...wordsOf(line)]);
  return { code, out: (text() + errors()).trim() };
}

const runTheirs = (line: string) => theirs.run(kubectls.at(-1)!, ...wordsOf(line));

const manifests = [
  "create ns shop -n ignored",
  "create deployment web --image=registry.example:5000/team/nginx:1 --image=redis@sha256:aa --port 80 -r 3",
  "create deploy web --image=busybox -n shop -- sleep 1",
  "create job once --image=busybox -- date -u",
  "create cronjob daily --image=busybox --schedule=@daily --restart=Never -- date",
  "create configmap empty",
  "create cm files --from-literal=a=b,c=d --from-file=DIR/files --from-file=renamed=DIR/app.env",
  "create cm env --from-env-file=DIR/app.env",
  "create secret generic files --type=example.com/x --from-literal=a=ü --from-file=DIR/files/b.bin",
  "create secret tls site --cert=DIR/tls.crt --key=DIR/tls.key",
  "create secret docker-registry pull --docker-username=u --docker-password=p",
  "create sa ci",
  "create role r --verb=get,list --verb=get --resource=deploy,pods,pods/log,jobs.batch --resource-name=x",
  "create clusterrole r --verb=* --resource=nodes,*.apps",
  "create rolebinding r --role=r --user=u --group=g --serviceaccount=a:b",
  "create clusterrolebinding r --clusterrole=view --user=u",
  "run web --image=nginx --port 80 --env A=b=c --image-pull-policy=Never -- a b",
  "run web --image=nginx --restart=Never -l a=b,c=d --command -- a b",
];

/** These run in order, and later commands depend on the objects from earlier ones. */
const session = [
  "create namespace shop",
  "create namespace shop --dry-run=client",
  "create sa ci --dry-run=server -o name",
  "create -f DIR/cm.yaml",
  "create deployment web --image=nginx:1 --image=redis --port 80",
  "create cronjob daily --image=busybox --schedule=@daily",
  "create job now --from=cronjob/daily",
  "get job now -o jsonpath={.metadata.annotations}{.metadata.ownerReferences[*].name}",
  "run single --image=nginx --port 8080",
  "expose deployment web",
  "expose deploy/web --name other --type NodePort --port 81 --target-port http --protocol UDP --dry-run=client -o yaml",
  "expose pod single --cluster-ip None -l a=b -n default --dry-run=client -o yaml",
  "expose service web --name copy --dry-run=client -o yaml",
  "set image deploy/web nginx=nginx:2",
  "set image deploy/web nginx=nginx:2",
  "set image cronjob daily *=alpine",
  "set image pod/single single=nginx:3 --dry-run=client",
  "create configmap settings --from-literal=log-level=debug --from-literal=PORT=1",
  "set env deploy/web B=1 A=2 EMPTY=",
  "set env deploy/web -c ng* -e B=3 A-",
  "set env deploy/web -c redis --from=configmap/settings --keys=log-level --prefix=APP_",
  "set env deploy/web --list",
  "get deploy/web cronjob/daily -o jsonpath={..containers}",
  String.raw`get deploy,svc -o jsonpath={range␣.items[*]}{.kind}/{.metadata.name}{"\t"}{.metadata.labels}{"\n"}{end}`,
  `get svc -o jsonpath=port␣{.items[?(@.metadata.name=="web")].spec.ports[0].port}{.none}`,
  String.raw`get svc -o go-template --template {{range␣.items}}{{.metadata.name}}{{"\n"}}{{end}}`,
  "get svc/web -o go-template={{(index␣.spec.ports␣0).port}}|{{.none}}|{{.spec.ports}}|{{len␣.spec.ports}}",
  `get cm settings -o go-template={{range␣$k,␣$v␣:=␣.data␣-}}␣␣{{printf␣"%-10s=%v;"␣$k␣$v}}{{$.kind}}{{end}}`,
  `get cm settings -o go-template={{if␣.none}}a{{else␣if␣eq␣.kind␣"ConfigMap"}}{{"aGk="␣|␣base64decode}}{{else}}c{{end}}`,
  "get cm settings -o go-template={{with␣or␣.none␣.data}}{{.PORT}}{{end}}{{and␣1␣0}}{{not␣.none}}",
  "api-resources",
  "api-resources --api-group=apps -o wide --sort-by kind",
  "api-resources --namespaced=false --verbs=list,delete -o name",
  "api-resources --api-group=batch -o yaml",
  "explain namespaces",
  "explain deploy.spec.replicas",
  "explain deployment.spec.template.spec --recursive",
  "explain pod.spec",
  "explain pod.spec.containers.ports",
  "explain pod.spec.dnsPolicy",
  "explain pod.metadata.labels",
  "explain hpa.spec --api-version autoscaling/v1",
  "create role reader --verb=get --resource=pods,pods/log,deployments/scale",
  "create rolebinding reader --role=reader --user=ann",
  "auth can-i create deployments",
  "auth can-i get pods/web --subresource log --as ann",
  "auth can-i get pods -A --as ann",
  "auth can-i delete pods --as ann -q",
  "auth can-i get /healthz --as ann",
  "auth can-i get unknown",
  "auth can-i * *",
  "auth whoami",
];

const failures = [
  "create namespace shop",
  "create deployment web",
  "create token missing",
  "create cm twice --from-literal=a=1 --from-literal=a=2",
  "create cm bad --from-literal=a/b=1",
  "create cm missing --from-file=DIR/none",
  "create secret tls swapped --cert=DIR/tls.key --key=DIR/tls.crt",
  "create role r --verb=get --resource=unknown",
  "create rolebinding r --role=a --clusterrole=b",
  "create rolebinding r --role=a --serviceaccount=ci",
  "run web --image=nginx --rm",
  "expose configmap settings --port 80",
  "set image deploy/web unknown=nginx",
  "explain pod.unknown",
  "get svc -o go-template={{range␣.items}}",
  "get svc -o jsonpath={.items",
];

/** kubectl pads some empty lines with spaces. */
const linesOf = (text: string) => text.split("\n").map((line) => line.trimEnd());

describe.skipIf(cannotRun(kubectls.length === 0 && "kubectl is not downloaded"))("the built-in CLI", () => {
  test.each(manifests)("generates the same manifest as kubectl: %s", async (line) => {
    const dryRun = line.replace(/(?= -- )|$/, " --dry-run=client -o yaml");
    const expected = await runTheirs(dryRun);
    const actual = await runOurs(dryRun);
    expect(expected.code, expected.out).toBe(0);
    expect(parseYamlDocuments(actual.out)).toEqual(parseYamlDocuments(expected.out));
  });

  test.each(session)("prints the same output as kubectl: %s", async (line) => {
    const expected = await runTheirs(line);
    const actual = await runOurs(line);
    expect(expected.out).not.toStartWith("error");
    expect([actual.code, ...linesOf(actual.out)]).toEqual([expected.code, ...linesOf(expected.out)]);
  });

  test("auth can-i --list prints the same rows as kubectl", async () => {
    const line = "auth can-i --list --as ann";
    const rowsOf = ({ out }: { out: string }) => new Set(out.split("\n").map((row) => row.split(/\s+/).join(" ")));
    expect(rowsOf(await runOurs(line))).toEqual(rowsOf(await runTheirs(line)));
  });

  test("create token requests the same token as kubectl", async () => {
    const line = "create token default --duration 2h --audience vault";
    const claimsOf = ({ out }: { out: string }) => {
      const { sub, aud, exp, iat } = JSON.parse(Buffer.from(out.split(".")[1]!, "base64url").toString());
      return { sub, aud, seconds: exp - iat };
    };
    expect(claimsOf(await runOurs(line))).toEqual(claimsOf(await runTheirs(line)));
  });

  test.each(failures)("%s fails", async (line) => {
    const expected = await runTheirs(line);
    const actual = await runOurs(line);
    expect([expected.code, actual.code]).toEqual([1, 1]);
    expect(actual.out).toMatch(/^(error: |Error from server)/);
    expect(actual.out).not.toContain("bug in kubun");
  });
});
