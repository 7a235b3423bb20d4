/** How a learner solves each lesson, and how one fails. The same steps run without a browser, and in Chromium. */
import { expect } from "bun:test";
import { lessonById } from "#playground/lessons/index.ts";

export interface Learner {
  /** Runs a command in the terminal, and returns its output. */
  type(line: string): Promise<string>;
  /** Replaces text in an editor file. */
  edit(file: string, from: string | RegExp, to: string): Promise<void>;
  /** Presses the editor's button, which applies or runs the file. */
  submit(file: string): Promise<void>;
  pressPower(node: string): Promise<void>;
  press(button: "addNode" | "skipMinute" | "slowMotion"): Promise<void>;
  /** Clicks the first pod whose name starts with `prefix`. */
  deletePod(prefix: string): Promise<void>;
  /** Presses "Next" in slow motion until a container has started. */
  stepToStart(): Promise<void>;
  leader(): Promise<string>;
  /** Waits until `metCount` goals are met. With `isSlow`, presses "+1 min" meanwhile. */
  reach(metCount: number, isSlow?: boolean): Promise<void>;
  /** Advances the cluster by a minute, and checks that at most `metCount` goals are met. */
  stayAt(metCount: number): Promise<void>;
}

async function change(learner: Learner, file: string, from: string | RegExp, to: string): Promise<void> {
  await learner.edit(file, from, to);
  await learner.submit(file);
}

const note = "kubectl exec deployment/notes -- sh -c 'echo Buy milk > /usr/share/nginx/html/index.html'";

/** Each solution first tries something wrong, which `stayAt` expects the lesson to reject. */
export const solutions: Readonly<Record<string, (learner: Learner) => Promise<void>>> = {
  async why(learner) {
    await learner.deletePod("shop-");
    await learner.stayAt(0);
    await learner.pressPower("node-2");
    await learner.reach(2, true);
  },
  async "desired-state"(learner) {
    await change(learner, "shop.yaml", "replicas: 1", "replicas: 5");
    await learner.stayAt(1);
    await change(learner, "shop.yaml", "replicas: 5", "replicas: 4");
  },
  async parts(learner) {
    await learner.press("slowMotion");
    await Promise.all([learner.submit("hello.yaml"), learner.stepToStart()]);
    await learner.press("slowMotion");
    await learner.type("kubectl label deployment hello chosen-by=kubelet");
    await learner.stayAt(1);
    await learner.type("kubectl label deployment hello chosen-by=scheduler --overwrite");
  },
  async pod(learner) {
    await learner.submit("pod.yaml");
    await learner.stayAt(1);
    await change(learner, "pod.yaml", "9.99", "1.27");
  },
  async replicaset(learner) {
    await learner.submit("replicaset.yaml");
    await learner.reach(1);
    await learner.deletePod("web-");
    await learner.reach(2);
    await learner.type("kubectl label $(kubectl get pods -o name | head -n 1) state=sick");
    await learner.stayAt(2);
    await learner.type("kubectl label $(kubectl get pods -o name | head -n 1) app=sick --overwrite");
  },
  async deployment(learner) {
    await change(learner, "web.yaml", "1.27", "1.28");
    await learner.reach(1, true);
    await change(learner, "web.yaml", "1.28", "9.99");
    await learner.reach(2);
    await learner.type("kubectl rollout undo deployment/web --to-revision 1");
    await learner.stayAt(2);
    await learner.type("kubectl rollout undo deployment/web --to-revision 2");
    await learner.reach(3, true);
  },
  async scheduling(learner) {
    await learner.type("kubectl label node node-3 disk=ssd");
    await learner.submit("database.yaml");
    await learner.stayAt(1);
    await change(learner, "database.yaml", "cpu: 6", "cpu: 2");
  },
  async service(learner) {
    await learner.submit("service.yaml");
    await learner.stayAt(0);
    await change(learner, "service.yaml", "website", "web");
    await learner.edit("service.yaml", "ClusterIP", "NodePort");
    await change(learner, "service.yaml", "targetPort: 80", "targetPort: 80\n      nodePort: 30080");
    await learner.reach(2);
    await learner.edit("service.yaml", "NodePort", "LoadBalancer");
    await change(learner, "service.yaml", "- port: 80", "- port: 8080");
  },
  async probes(learner) {
    await change(learner, "web.yaml", "/ready", "/healthz");
    await learner.stayAt(0);
    await change(learner, "web.yaml", "/healthz", "/");
    await learner.reach(1, true);
    await change(learner, "shop.yaml", "livenessProbe", "startupProbe");
    await learner.stayAt(1);
    await learner.edit("shop.yaml", "startupProbe", "livenessProbe");
    await change(learner, "shop.yaml", "8080", "80");
  },
  async dns(learner) {
    const [address] = /10\.43\.\S+/.exec(await learner.type("kubectl get service api -n backend"))!;
    await change(learner, "client.yaml", "http://api", `http://${address}`);
    await learner.stayAt(0);
    await change(learner, "client.yaml", address, "api.backend");
  },
  async ingress(learner) {
    await learner.submit("ingress.yaml");
    await learner.reach(1);
    await learner.edit("ingress.yaml", / {4}- host:[^]*/, "$&$&");
    await change(learner, "ingress.yaml", "host: shop", "host: blog");
    await learner.stayAt(1);
    await change(learner, "ingress.yaml", "  name: shop\n                port", "  name: blog\n                port");
  },
  async volumes(learner) {
    await learner.type("kubectl rollout status deployment/notes");
    await learner.type(note);
    await learner.stayAt(0);
    await change(learner, "notes.yaml", "emptyDir: {}", "persistentVolumeClaim: { claimName: notes }");
    await learner.type("kubectl rollout status deployment/notes");
    await learner.type(note);
    await learner.reach(2);
    await learner.type("kubectl delete pods -l app=notes");
  },
  async config(learner) {
    await change(learner, "config.yaml", "Closed", "Not open");
    await learner.stayAt(0);
    await change(learner, "config.yaml", "Not open", "Open");
    await learner.stayAt(1);
    await change(
      learner,
      "web.yaml",
      "value: swordfish",
      "valueFrom: { secretKeyRef: { name: login, key: password } }",
    );
  },
  async rbac(learner) {
    await change(learner, "team.yaml", 'verbs: ["*"]', "verbs: [get, list]");
    await learner.stayAt(1);
    await learner.edit("team.yaml", "list]", "list, update]");
    await change(learner, "team.yaml", 'resources: ["*"]', "resources: [pods]");
    await learner.stayAt(1);
    await change(learner, "team.yaml", ", update]", "]");
  },
  async workloads(learner) {
    await learner.submit("daemonset.yaml");
    await learner.press("addNode");
    await change(learner, "statefulset.yaml", "replicas: 1", "replicas: 3");
    await learner.submit("job.yaml");
    await learner.stayAt(2);
    await learner.type("kubectl delete job report");
    await change(learner, "job.yaml", "completions: 1", "completions: 3");
    await learner.reach(3, true);
  },
  async autoscaling(learner) {
    await learner.submit("autoscaler.yaml");
    await learner.type("kubectl scale deployment web --replicas 3");
    await learner.stayAt(1);
    await learner.type("kubectl scale deployment load --replicas 1");
    await learner.reach(2, true);
    await learner.type("kubectl scale deployment load --replicas 0");
    await learner.reach(3, true);
  },
  async leader(learner) {
    const leader = await learner.leader();
    const follower = leader === "node-1" ? "node-2" : "node-1";
    await learner.pressPower(follower);
    await learner.stayAt(0);
    await learner.pressPower(follower);
    await learner.stayAt(0);
    await learner.pressPower(leader);
    await learner.reach(1);
    await learner.type("kubectl scale deployment web --replicas 5");
    await learner.reach(2);
    await learner.pressPower(leader);
    await learner.reach(3, true);
  },
  async api(learner) {
    const commands = lessonById("api").text.en.match(/(?<=^\$ ).*/gm)!;
    const run = (word: string) => learner.type(commands.find((line) => line.includes(word))!);
    await run("proxy");
    await run("URL=");
    expect(await run("POST")).toMatch(/apps\/v1.*"code": ?400/s);
    await learner.stayAt(0);
    await learner.edit("web.yaml", "v1", "apps/v1");
    await run("POST");
    await learner.stayAt(1);
    await learner.edit("web.yaml", "replicas: 1", "replicas: 3");
    await run("PUT");
    await learner.stayAt(1);
    expect(await run("GET")).toContain("readyReplicas: 3");
    await learner.reach(2);
    await run("DELETE");
  },
  async controller(learner) {
    await learner.submit("website.yaml");
    await change(learner, "controller.js", "replicas: 1", "replicas: 3");
    await learner.reach(2);
    await learner.stayAt(2);
    await change(learner, "controller.js", "replicas: 3", "replicas: website.spec.replicas");
  },
};
