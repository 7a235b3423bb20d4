/** Roles, bindings, quotas, limits, certificates. */
import { expect } from "bun:test";
import { busyboxImage } from "../images.ts";
import { eventually } from "../../support/eventually.ts";
import type { Kubectl, KubectlCase } from "../kubectl-client.ts";

/** Each case has its own namespace, because limits apply to all objects of a namespace. */
async function own(k: Kubectl, what: string): Promise<string> {
  const namespace = `${k.namespace}-${what}`;
  await k.must(`create namespace ${namespace}`);
  // Pods need the service account.
  await eventually("the service account of a new namespace", async () => {
    return (await k.run(`get serviceaccount default -n ${namespace}`)).code === 0;
  });
  return namespace;
}

export const rbacCases: readonly KubectlCase[] = [
  {
    name: "roles and bindings give rights, and take them away",
    async run(k) {
      const n = `-n ${await own(k, "rights")}`;
      await k.must(`create role reader --verb=get,list,watch --resource=pods,pods/log ${n}`);
      await k.must(`create rolebinding readers --role=reader --user=jane --group=auditors ${n}`);
      expect(await k.must(`auth can-i list pods --as=jane ${n}`)).toBe("yes\n");
      expect(await k.must(`auth can-i get pods/log --as=tom --as-group=auditors ${n}`)).toBe("yes\n");
      expect(await k.run(`auth can-i delete pods --as=jane ${n}`)).toMatchObject({ code: 1, stdout: "no\n" });
      expect(await k.run("auth can-i list pods --as=jane --all-namespaces")).toMatchObject({ code: 1 });
      expect(await k.must(`auth can-i --list --as=jane ${n}`)).toMatch(/pods\/log +\[\] +\[\] +\[get list watch\]/);
      expect(await k.must(`get pods --as=jane ${n} -o name`)).toBe("");
      const namespace = n.slice("-n ".length);
      expect(await k.fails(`get secrets --as=jane ${n}`)).toBe(
        `Error from server (Forbidden): secrets is forbidden: User "jane" cannot list resource "secrets" in API group "" in the namespace "${namespace}"\n`,
      );
      expect(await k.must(`describe role reader ${n}`)).toMatch(/pods\/log +\[\] +\[\] +\[get list watch\]/);
      expect(await k.must(`describe rolebinding readers ${n}`)).toMatch(/User +jane/);
      await k.must(`set subject rolebinding readers --user=tom ${n}`);
      expect(await k.must(`auth can-i list pods --as=tom ${n}`)).toBe("yes\n");
      await k.must(`delete rolebinding readers ${n}`);
      expect((await k.run(`auth can-i list pods --as=jane ${n}`)).stdout).toBe("no\n");
    },
  },
  {
    name: "users cannot grant rights that they do not have",
    async run(k) {
      const n = `-n ${await own(k, "escalation")}`;
      // All verbs would include escalate and bind.
      const verbs = "create,get,list,update,patch,delete";
      const resources = "roles.rbac.authorization.k8s.io,rolebindings.rbac.authorization.k8s.io";
      await k.must(`create role manager --verb=${verbs} --resource=${resources} ${n}`);
      await k.must(`create rolebinding manager --role=manager --user=jane ${n}`);
      expect(await k.fails(`create role all --verb=get --resource=secrets --as=jane ${n}`)).toContain(
        'is attempting to grant RBAC permissions not currently held:\n{APIGroups:[""], Resources:["secrets"], Verbs:["get"]}',
      );
      expect(await k.fails(`create rolebinding me --clusterrole=cluster-admin --user=jane --as=jane ${n}`)).toContain(
        '{APIGroups:["*"], Resources:["*"], Verbs:["*"]}',
      );
      await k.must(`create role less --verb=get --resource=roles.rbac.authorization.k8s.io --as=jane ${n}`);
    },
  },
  {
    name: "auth reconcile",
    async run(k) {
      const namespace = await own(k, "reconcile");
      const rbac = "apiVersion: rbac.authorization.k8s.io/v1";
      const text = (verbs: string) => `${rbac}
kind: Role
metadata: {name: r, namespace: ${namespace}}
rules:
- {apiGroups: [""], resources: [configmaps], verbs: [${verbs}]}
---
${rbac}
kind: RoleBinding
metadata: {name: b, namespace: ${namespace}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: r}
subjects:
- {kind: User, apiGroup: rbac.authorization.k8s.io, name: jane}
`;
      const reconcile = (verbs: string, flags = "") =>
        k.must(`auth reconcile -f ${k.file("reconcile.yaml", text(verbs))} ${flags}`.trim());
      expect(await reconcile("get, list")).toContain("r reconciled");
      await reconcile("watch");
      const verbs = `get role r -n ${namespace} -o jsonpath={.rules[*].verbs}`;
      expect(await k.must(verbs)).toMatch(/get.*list.*watch/);
      await reconcile("watch", "--remove-extra-permissions");
      expect(await k.must(verbs)).toBe('["watch"]');
    },
  },
  {
    name: "aggregated ClusterRoles, and the roles of every cluster",
    async run(k) {
      const label = `gathered-by=${k.namespace}`;
      await k.must(`create clusterrole ${k.namespace}-all --aggregation-rule=${label}`);
      await k.must(`create clusterrole ${k.namespace}-part --verb=get --resource=nodes`);
      await k.must(`label clusterrole ${k.namespace}-part ${label}`);
      await eventually("the aggregated rules", async () => {
        return (await k.value(`clusterrole ${k.namespace}-all`, "{.rules[0].resources}")) === '["nodes"]';
      });
      for (const name of ["admin", "edit", "view"]) {
        expect(await k.value(`clusterrole ${name}`, "{.rules[*].resources}")).toContain("deployments");
      }
      expect(await k.must("get clusterrolebinding cluster-admin")).toMatch(/ClusterRole\/cluster-admin/);
      await k.must(`delete clusterrole ${k.namespace}-all ${k.namespace}-part`);
    },
  },
  {
    name: "quota and limits",
    async run(k) {
      const namespace = await own(k, "quota");
      const n = `-n ${namespace}`;
      await k.must(`create quota small --hard=pods=1,requests.cpu=500m,count/configmaps=3 ${n}`);
      await eventually("the quota to be counted", async () => {
        return (await k.value(`quota small ${n}`, "{.status.used.pods}")) === "0";
      });
      const start = (name: string) =>
        `run ${name} --image=${busyboxImage} --restart=Never ${n} -- sleep 3600`.split(" ");
      expect(await k.fails(start("silent"))).toContain("failed quota: small: must specify requests.cpu for: silent");
      const limits = `apiVersion: v1
kind: LimitRange
metadata: {name: usual, namespace: ${namespace}}
spec: {limits: [{type: Container, defaultRequest: {cpu: 100m}, default: {cpu: 200m}, max: {cpu: "1"}}]}
`;
      await k.must(`apply -f ${k.file("limits.yaml", limits)}`);
      await k.must(start("first"));
      expect(await k.value(`pod first ${n}`, "{.spec.containers[0].resources.requests.cpu}")).toBe("100m");
      expect(await k.must(`describe quota small ${n}`)).toMatch(/pods +1 +1/);
      expect(await k.fails(start("second"))).toContain(
        "exceeded quota: small, requested: pods=1, used: pods=1, limited: pods=1",
      );
      await k.must(`delete pod first --now ${n}`);
      await eventually("room again", async () => (await k.value(`quota small ${n}`, "{.status.used.pods}")) === "0");
      expect(await k.must(`describe limitrange usual ${n}`)).toMatch(/Container +cpu +- +1 +100m +200m/);
      await k.must(`delete namespace ${namespace} --wait=false`);
    },
  },
  {
    name: "priority classes and pod security",
    async run(k) {
      const namespace = await own(k, "standards");
      const name = `${k.namespace}-high`;
      await k.must(`create priorityclass ${name} --value=1000 --description=tested`);
      await k.must(`label namespace ${namespace} pod-security.kubernetes.io/enforce=restricted`);
      expect(await k.fails(["run", "p", `--image=${busyboxImage}`, "-n", namespace, "--", "true"])).toContain(
        'violates PodSecurity "restricted:latest": allowPrivilegeEscalation != false',
      );
      const pod = `apiVersion: v1
kind: Pod
metadata: {name: careful, namespace: ${namespace}}
spec:
  priorityClassName: ${name}
  securityContext: {runAsNonRoot: true, runAsUser: 1000, seccompProfile: {type: RuntimeDefault}}
  containers:
  - name: c
    image: ${busyboxImage}
    command: ["true"]
    securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
`;
      await k.must(`create -f ${k.file("careful.yaml", pod)}`);
      expect(await k.value(`pod careful -n ${namespace}`, "{.spec.priority}")).toBe("1000");
      await k.must(`delete namespace ${namespace} --wait=false`);
      await k.must(`delete priorityclass ${name}`);
    },
  },
  {
    name: "certificates: approve, deny, and use",
    async run(k) {
      const name = `${k.namespace}-user`;
      const made = Bun.spawnSync(
        [
          "openssl",
          "req",
          "-new",
          "-newkey",
          "rsa:2048",
          "-nodes",
          "-keyout",
          "user.key",
          "-out",
          "user.csr",
          "-subj",
          `/O=dev/CN=${name}`,
        ],
        { cwd: k.directory, stderr: "ignore" },
      );
      expect(made.exitCode).toBe(0);
      const request = (await Bun.file(`${k.directory}/user.csr`).bytes()).toBase64();
      const object = (own: string) => `apiVersion: certificates.k8s.io/v1
kind: CertificateSigningRequest
metadata: {name: ${own}}
spec: {request: ${request}, signerName: kubernetes.io/kube-apiserver-client, usages: [client auth], expirationSeconds: 3600}
`;
      await k.must(`create -f ${k.file("csr.yaml", object(name))}`);
      expect(await k.must(`get csr ${name}`)).toMatch(/kube-apiserver-client +kubernetes-admin +\S+ +Pending/);
      await k.must(`certificate approve ${name}`);
      const certificate = await eventually("the certificate", async () => {
        return (await k.value(`csr ${name}`, "{.status.certificate}")) || undefined;
      });
      k.file("user.crt", Buffer.from(certificate, "base64").toString());
      const view = (field: string) => k.must(`config view --raw --minify -o jsonpath={.clusters[0].cluster.${field}}`);
      const [server, ca] = await Promise.all([view("server"), view("certificate-authority-data")]);
      const authority = k.file("csr-ca.crt", Buffer.from(ca, "base64").toString());
      const flags = `--kubeconfig=/dev/null --server=${server} --certificate-authority=${authority} --client-certificate=${k.directory}/user.crt --client-key=${k.directory}/user.key`;
      expect(await k.fails(`get nodes ${flags}`)).toContain(`User "${name}" cannot list resource "nodes"`);
      expect(await k.must(`version ${flags}`)).toContain("Server Version");
      await k.must(`create -f ${k.file("denied.yaml", object(`${name}-denied`))}`);
      await k.must(`certificate deny ${name}-denied`);
      expect(await k.must(`get csr ${name}-denied`)).toMatch(/Denied/);
      await k.must(`delete csr ${name} ${name}-denied`);
    },
  },
];
