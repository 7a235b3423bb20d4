/** Discovery, explain, get in all its formats, describe, events. */
import { kubernetesRelease } from "#api/index.ts";
import { expect } from "bun:test";
import type { KubectlCase } from "../kubectl-client.ts";
import { busyboxImage } from "../images.ts";

export const readingCases: readonly KubectlCase[] = [
  {
    name: "api-resources and api-versions",
    async run(k) {
      expect(await k.must("api-resources")).toMatch(/^deployments +deploy +apps\/v1 +true +Deployment$/m);
      const wide = await k.must("api-resources --api-group=apps -o wide");
      expect(wide).toMatch(/deployments .*create,delete,deletecollection,get,list,patch,update,watch +all/);
      const clusterWide = (await k.must("api-resources --namespaced=false --verbs=list -o name")).trim().split("\n");
      expect(clusterWide).toEqual(
        expect.arrayContaining(["customresourcedefinitions.apiextensions.k8s.io", "namespaces", "nodes"]),
      );
      expect(clusterWide).not.toContain("pods");
      expect((await k.must("api-versions")).split("\n")).toContain("discovery.k8s.io/v1");
    },
  },
  {
    name: "version and cluster-info",
    async run(k) {
      const { clientVersion, serverVersion } = JSON.parse(await k.must("version -o json")) as Record<
        string,
        { minor: string; gitVersion: string }
      >;
      expect([parseInt(clientVersion!.minor, 10), serverVersion!.minor]).toEqual([
        k.minor,
        String(kubernetesRelease.minor),
      ]);
      expect(await k.must("cluster-info")).toMatch(/control plane.* is running at .*https:\/\/127\.0\.0\.1:6443/);
      expect(await k.must("get --raw /readyz")).toBe("ok");
    },
  },
  {
    name: "explain",
    differs: true,
    async run(k) {
      const pod = await k.must("explain pods");
      expect(pod).toMatch(/KIND: +Pod\nVERSION: +v1/);
      expect(pod).toMatch(/spec\s+<PodSpec>/);
      expect(await k.must("explain deploy.spec.template.spec.containers.livenessProbe.httpGet")).toMatch(
        /port\s+<IntOr/,
      );
      expect(await k.must("explain service --recursive")).toMatch(
        /\n {2}spec\s+<ServiceSpec>\n {4}allocateLoadBalancer/,
      );
      expect(await k.must("explain events --api-version=events.k8s.io/v1")).toContain("reportingController");
      expect(await k.fails("explain pod.nonsense")).toContain('field "nonsense" does not exist');
    },
  },
  {
    name: "explain shows each description once",
    async run(k) {
      for (const path of ["pod.spec.securityContext", "deployment.spec.strategy", "pod.metadata"]) {
        const text = (await k.must(`explain ${path}`)).replaceAll(/\s+/g, " ");
        const first = /DESCRIPTION: (.{20,60}?[^.]*\.)/.exec(text)?.[1];
        if (first !== undefined) expect([path, text.split(first).length]).toEqual([path, 2]);
      }
    },
  },
  {
    name: "explain by OpenAPI v2",
    async run(k) {
      const text = await k.must("explain deployment.spec.template --output=plaintext-openapiv2");
      expect(text).toMatch(/KIND: +Deployment\nVERSION: +apps\/v1/);
      expect(text).toMatch(/metadata\s+<Object>/);
    },
  },
  {
    name: "get in every format",
    async run(k) {
      await k.must("create configmap form --from-literal=b=2 --from-literal=a=1");
      await k.must("label cm form shape=round");
      const get = (flags: string) => k.must(`get cm form ${flags}`);
      expect(await get("")).toMatch(/^NAME +DATA +AGE\nform +2 +[\dms]+\n$/);
      expect(await get("--no-headers")).toMatch(/^form +2 +[\dms]+\n$/);
      expect(await get("-o wide --show-labels")).toMatch(/LABELS\nform .*shape=round/);
      expect(await get("-L shape")).toMatch(/SHAPE\nform .* round/);
      expect(JSON.parse(await get("-o json"))).toMatchObject({ kind: "ConfigMap", data: { a: "1", b: "2" } });
      expect(await get("-o yaml")).toMatch(/^apiVersion: v1\ndata:\n {2}a: "1"\n {2}b: "2"\nkind: ConfigMap\n/);
      expect(await get("-o name")).toBe("configmap/form\n");
      expect(await get("-o jsonpath={.data.a}-{.data.b}")).toBe("1-2");
      expect(await get("-o jsonpath-as-json={.data}")).toContain('"a": "1"');
      expect(await get("-o custom-columns=N:.metadata.name,A:.data.a")).toBe("N      A\nform   1\n");
      expect(await get("-o go-template={{.data.b}}")).toBe("2");
      expect(await get("--show-kind")).toContain("configmap/form");
    },
  },
  {
    name: "get: selectors, sorting, pages, several kinds, all namespaces",
    async run(k) {
      for (const [name, rank] of [
        ["one", "3"],
        ["two", "1"],
        ["three", "2"],
      ]) {
        await k.must(`create configmap sel-${name} --from-literal=rank=${rank}`);
        await k.must(`label configmap sel-${name} sel=yes rank=r${rank}`);
      }
      const names = async (flags: string) => (await k.must(`get cm ${flags} -o name`)).trim().split("\n");
      expect<string[]>(await names("-l sel=yes --sort-by=.data.rank")).toEqual(
        ["two", "three", "one"].map((name) => `configmap/sel-${name}`),
      );
      expect(await k.must("get cm -l sel=yes --sort-by={.data.rank}")).toMatch(/sel-two[^]*sel-three[^]*sel-one/);
      expect(await names("-l 'sel,rank notin (r1,r2)'")).toEqual(["configmap/sel-one"]);
      expect(await names("--field-selector=metadata.name=sel-two")).toEqual(["configmap/sel-two"]);
      expect(await names("-l sel --chunk-size=1")).toHaveLength(3);
      expect(await k.must("get cm,sa -l '!nothing'")).toMatch(/configmap\/sel-one[^]*serviceaccount\/default/);
      expect(await k.must("get cm/sel-one sa/default -o name")).toBe("configmap/sel-one\nserviceaccount/default\n");
      expect(await k.must("get cm -A -l sel=yes")).toMatch(new RegExp(`NAMESPACE[^]*${k.namespace} +sel-one`));
      expect(await k.must("get ns kube-system -o jsonpath={.status.phase}")).toBe("Active");
    },
  },
  {
    name: "get: objects and kinds that do not exist",
    async run(k) {
      expect(await k.fails("get cm missing")).toBe('Error from server (NotFound): configmaps "missing" not found\n');
      expect(await k.must("get cm missing --ignore-not-found")).toBe("");
      expect(await k.fails("get nonsense")).toBe(`error: the server doesn't have a resource type "nonsense"\n`);
      expect((await k.run("get deploy -l no=thing")).stderr).toContain(
        `No resources found in ${k.namespace} namespace`,
      );
      expect(await k.fails("get cm -l 'a in'")).toContain("unable to parse requirement");
      expect(await k.fails("get cm --field-selector=data=x")).toContain("field label not supported");
      expect(await k.must("get csidrivers -o name")).toBe("");
    },
  },
  {
    name: "get -w follows changes",
    differs: true,
    async run(k) {
      await using watch = k.start("get cm --watch --output-watch-events -l watched --no-headers");
      await using names = k.start("get cm -w -l watched -o name");
      await k.must("create configmap watched");
      await k.must("label cm watched watched=yes");
      await watch.prints(/ADDED +watched +0 +[\dms]+/);
      await names.prints(/^configmap\/watched$/m);
      await k.must("annotate cm watched a=b");
      await watch.prints(/MODIFIED +watched/);
      await k.must("delete cm watched");
      await watch.prints(/DELETED +watched/);
    },
  },
  {
    name: "get --subresource",
    async run(k) {
      await k.must(`create deployment sub --image=${busyboxImage} --replicas=0`);
      expect(await k.value("deploy sub --subresource=scale", "{.kind} {.spec.replicas} {.status.selector}")).toBe(
        "Scale 0 app=sub",
      );
      expect(await k.must("get deploy sub --subresource=scale")).toMatch(/^NAME +DESIRED +AVAILABLE/);
      expect(await k.value("deploy sub --subresource=status", "{.kind}")).toBe("Deployment");
    },
  },
  {
    name: "describe for every kind",
    async run(k) {
      await k.must("create configmap described --from-literal=key=some-text");
      await k.must("create secret generic described --from-literal=key=hidden");
      await k.must("create service clusterip described --tcp=80:8080");
      await k.must(`create deployment described --image=${busyboxImage} --replicas=0`);
      await k.must("rollout status deployment/described --timeout=30s");
      const describe = (what: string) => k.must(`describe ${what}`);
      expect(await describe("cm described")).toMatch(/key:\n----\nsome-text/);
      const secret = await describe("secret described");
      expect(secret).toMatch(/key: +6 bytes/);
      expect(secret).not.toContain("hidden");
      expect(await describe("service described")).toMatch(/Port: +80-8080 +80\/TCP\nTargetPort: +8080\/TCP/);
      const deployment = await describe("deployment described");
      expect(deployment).toMatch(/Replicas: +0 desired \| 0 updated \| 0 total/);
      expect(deployment).toMatch(/NewReplicaSet: +described-\w+ \(0\/0 replicas created\)/);
      expect(await describe("rs -l app=described")).toMatch(/Controlled By: +Deployment\/described/);
      expect(await describe("ns kube-system")).toMatch(/Status: +Active/);
      const node = await describe("nodes");
      expect(node).toMatch(/Allocated resources:/);
      expect(node).toMatch(/Lease:\n +HolderIdentity/);
      expect(node).toMatch(/Conditions:[^]*Ready +True/);
      expect(await describe("sa default")).toMatch(/Name: +default/);
      expect(await describe("lease -n kube-node-lease")).toMatch(/Holder Identity:/);
      expect(await describe("endpointslices -n default")).toMatch(/AddressType: +IPv4/);
      expect(await describe("endpoints kubernetes -n default")).toMatch(/Subsets:\n +Addresses:/);
      expect(await k.fails("describe cm missing")).toContain('configmaps "missing" not found');
    },
  },
];
