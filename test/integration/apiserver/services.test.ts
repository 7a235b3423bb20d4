import { describe, expect, test } from "bun:test";
import { mergePatch, service, defaultServicesPath } from "./fixtures.ts";
import { startServer, type TestServer } from "./harness.ts";

const patch = (api: TestServer, name: string, spec: object) =>
  api.call("PATCH", `${defaultServicesPath}/${name}`, { spec }, mergePatch);

describe("IP families", () => {
  const dualStack = { serviceCidr: "10.43.0.0/16,fd00:43::/112" };
  /** Returns the IP family policy, the families, and the addresses' families, or else the error message. */
  const outcomeOf = ({ body }: Awaited<ReturnType<TestServer["call"]>>): string =>
    body.message ??
    [body.spec.ipFamilyPolicy, body.spec.ipFamilies, body.spec.clusterIPs]
      .join(" ")
      .replaceAll(/10\.43\.[\d.]+/g, "v4")
      .replaceAll(/fd00:43::\w+/g, "v6");

  test.each([
    {
      options: dualStack,
      cases: [
        [{}, "SingleStack IPv4 v4"],
        [{ ipFamilies: ["IPv6"] }, "SingleStack IPv6 v6"],
        [{ ipFamilyPolicy: "PreferDualStack" }, "PreferDualStack IPv4,IPv6 v4,v6"],
        [{ ipFamilyPolicy: "RequireDualStack", clusterIP: "fd00:43::b" }, "RequireDualStack IPv6,IPv4 v6,v4"],
        [{ clusterIP: "FD00:43:0::000B" }, "provided IP is already allocated"],
        [{ clusterIP: "fd00:44::1" }, "The range of valid IPs is fd00:43::/112"],
        [{ ipFamilies: ["IPv4", "IPv6"] }, "must be 'RequireDualStack' or 'PreferDualStack' when multiple IP families"],
        [
          { clusterIP: "None", selector: { a: "b" }, ipFamilyPolicy: "PreferDualStack" },
          "PreferDualStack IPv4,IPv6 None",
        ],
      ],
    },
    {
      options: { serviceCidr: "fd00:43::/64" },
      cases: [
        [{ ipFamilyPolicy: "PreferDualStack" }, "PreferDualStack IPv6 v6"],
        [{ ipFamilyPolicy: "RequireDualStack" }, "this cluster is not configured for dual-stack services"],
        [{ ipFamilies: ["IPv4"] }, 'spec.ipFamilies[0]: Invalid value: "IPv4": not configured on this cluster'],
        [{ clusterIP: "10.43.0.5" }, "IPv4 is not configured on this cluster"],
        [{ clusterIP: "None", selector: {} }, "RequireDualStack IPv6,IPv4 None"],
      ],
    },
  ])("are assigned to new Services with the ranges $options.serviceCidr", async ({ options, cases }) => {
    await using api = await startServer(options);
    for (const [index, [spec, expected]] of cases.entries()) {
      expect(outcomeOf(await api.call("POST", defaultServicesPath, service(`s${index}`, spec)))).toContain(expected);
    }
  });

  test("ipFamilyPolicy allocates and releases the secondary ClusterIP, and keeps the primary", async () => {
    await using api = await startServer(dualStack);
    await api.call("POST", defaultServicesPath, service("web", { clusterIP: "10.43.0.80" }));
    const change = async (spec: object) => outcomeOf(await patch(api, "web", spec));
    const isReserved = async () =>
      (await api.call("GET", "/apis/networking.k8s.io/v1/ipaddresses/fd00:43::80")).code === 200;
    const clusterIPs = ["10.43.0.80", "fd00:43::80"];
    expect(await change({ clusterIPs })).toContain("when multiple cluster IPs are specified");
    expect(await change({ clusterIPs, ipFamilyPolicy: "PreferDualStack" })).toBe("PreferDualStack IPv4,IPv6 v4,v6");
    expect(await isReserved()).toBe(true);
    expect(await change({ clusterIPs: ["10.43.0.80"] })).toContain(
      "must be 'SingleStack' to release the secondary cluster IP",
    );
    expect(await change({ ipFamilies: ["IPv6", "IPv4"] })).toContain("may not change once set");
    expect(await change({ ipFamilyPolicy: "SingleStack" })).toBe("SingleStack IPv4 v4");
    expect(await isReserved()).toBe(false);
    expect(await change({ ipFamilyPolicy: "RequireDualStack" })).toBe("RequireDualStack IPv4,IPv6 v4,v6");
    expect((await api.call("GET", `${defaultServicesPath}/web`)).body.spec.clusterIP).toBe("10.43.0.80");
  });
});

describe("ClusterIPs", () => {
  test("are allocated, unique, and have IP families", async () => {
    await using api = await startServer();
    const names = Array.from({ length: 30 }, (_, index) => `s${index}`);
    const made = await Promise.all(names.map((name) => api.call("POST", defaultServicesPath, service(name))));
    const addresses = made.map(({ body }) => body.spec.clusterIP as string);
    expect(new Set(addresses).size).toBe(30);
    expect(made[0]!.body.spec).toMatchObject({
      clusterIP: expect.stringMatching(/^10\.43\./),
      clusterIPs: [addresses[0]],
      ipFamilies: ["IPv4"],
      ipFamilyPolicy: "SingleStack",
      type: "ClusterIP",
    });
  });

  test("can be requested, unless they are used or out of range", async () => {
    await using api = await startServer();
    const ask = (name: string, clusterIP: string) =>
      api.call("POST", defaultServicesPath, service(name, { clusterIP }));
    expect((await ask("dns", "10.43.0.10")).body.spec.clusterIP).toBe("10.43.0.10");
    const taken = await ask("other", "10.43.0.10");
    expect([taken.code, taken.body.reason, taken.body.message]).toEqual([
      422,
      "Invalid",
      'Service "other" is invalid: spec.clusterIPs: Invalid value: ["10.43.0.10"]: failed to allocate IP 10.43.0.10: provided IP is already allocated',
    ]);
    const outside = await ask("far", "10.99.0.1");
    expect(outside.body.message).toContain(
      "the provided IP (10.99.0.1) is not in the valid range. The range of valid IPs is 10.43.0.0/16",
    );
    const kubernetes = await api.call("GET", `${defaultServicesPath}/kubernetes`);
    expect(kubernetes.body.spec.clusterIP).toBe("10.43.0.1");
  });

  test("are released when the Service is deleted or becomes ExternalName", async () => {
    await using api = await startServer();
    await api.call("POST", defaultServicesPath, service("a", { clusterIP: "10.43.0.99" }));
    await api.call("DELETE", `${defaultServicesPath}/a`);
    const again = await api.call("POST", defaultServicesPath, service("b", { clusterIP: "10.43.0.99" }));
    expect(again.code).toBe(201);
    const external = await patch(api, "b", {
      type: "ExternalName",
      externalName: "example.com",
      clusterIP: null,
      clusterIPs: null,
    });
    expect([external.code, external.body.spec.clusterIP]).toEqual([200, undefined]);
    expect((await api.call("POST", defaultServicesPath, service("c", { clusterIP: "10.43.0.99" }))).code).toBe(201);
  });

  test("are not allocated for headless Services", async () => {
    await using api = await startServer();
    for (const name of ["a", "b"]) {
      const { body } = await api.call("POST", defaultServicesPath, service(name, { clusterIP: "None" }));
      expect([body.spec.clusterIP, body.spec.clusterIPs]).toEqual(["None", ["None"]]);
    }
  });

  test("are preserved by updates that omit them", async () => {
    await using api = await startServer();
    const { body } = await api.call("POST", defaultServicesPath, service("a"));
    const replaced = await api.call("PUT", `${defaultServicesPath}/a`, service("a", { ports: [{ port: 81 }] }));
    expect([replaced.code, replaced.body.spec.clusterIP]).toEqual([200, body.spec.clusterIP]);
  });

  test("are never assigned to two Services", async () => {
    await using api = await startServer();
    const codes = await Promise.all(
      Array.from(
        { length: 10 },
        async (_, index) =>
          (await api.call("POST", defaultServicesPath, service(`s${index}`, { clusterIP: "10.43.0.50" }))).code,
      ),
    );
    expect(codes.sort()).toEqual([201, ...Array.from({ length: 9 }, () => 422)]);
  });

  test("are allocated until the range is exhausted, then creation fails", async () => {
    await using api = await startServer({ serviceCidr: "10.43.0.0/28" });
    // 16 addresses, minus network, broadcast, the `kubernetes` Service and DNS.
    const made = await Promise.all(
      Array.from({ length: 12 }, (_, index) => api.call("POST", defaultServicesPath, service(`s${index}`))),
    );
    expect(made.map(({ code }) => code)).toEqual(Array.from({ length: 12 }, () => 201));
    expect(new Set(made.map(({ body }) => body.spec.clusterIP)).size).toBe(12);
    const full = await api.call("POST", defaultServicesPath, service("late"));
    expect([full.code, full.body.message]).toEqual([
      500,
      "Internal error occurred: failed to allocate a serviceIP: range is full",
    ]);
  });
});

describe("node ports", () => {
  const nodePort = (name: string, port?: number) =>
    service(name, { type: "NodePort", ports: [{ port: 80, ...(port ? { nodePort: port } : {}) }] });

  test("are allocated inside the range", async () => {
    await using api = await startServer();
    const { body } = await api.call("POST", defaultServicesPath, nodePort("a"));
    expect(body.spec.ports[0].nodePort).toBeGreaterThanOrEqual(30000);
    expect(body.spec.ports[0].nodePort).toBeLessThanOrEqual(32767);
  });

  test("can be requested explicitly, unless already allocated", async () => {
    await using api = await startServer();
    expect((await api.call("POST", defaultServicesPath, nodePort("a", 30080))).code).toBe(201);
    const taken = await api.call("POST", defaultServicesPath, nodePort("b", 30080));
    expect([taken.code, taken.body.message]).toEqual([
      422,
      'Service "b" is invalid: spec.ports[0].nodePort: Invalid value: 30080: provided port is already allocated',
    ]);
    const outside = await api.call("POST", defaultServicesPath, nodePort("c", 80));
    expect(outside.body.message).toContain(
      "provided port is not in the valid range. The range of valid ports is 30000-32767",
    );
  });

  test("are not allocated for a rejected Service", async () => {
    await using api = await startServer();
    await api.call("POST", defaultServicesPath, nodePort("a", 30080));
    await api.call("POST", defaultServicesPath, {
      ...nodePort("b", 30080),
      spec: { ...nodePort("b", 30080).spec, clusterIP: "10.43.0.77" },
    });
    expect((await api.call("POST", defaultServicesPath, service("c", { clusterIP: "10.43.0.77" }))).code).toBe(201);
  });

  test("are shared by protocols with the same port", async () => {
    await using api = await startServer();
    const ports = [
      { name: "t", port: 53, protocol: "TCP" },
      { name: "u", port: 53, protocol: "UDP" },
    ];
    const { body } = await api.call("POST", defaultServicesPath, service("dns", { type: "NodePort", ports }));
    expect(body.spec.ports[0].nodePort).toBe(body.spec.ports[1].nodePort);
  });

  test("are released when the type changes or the Service is deleted", async () => {
    await using api = await startServer();
    await api.call("POST", defaultServicesPath, nodePort("a", 30080));
    const plain = await patch(api, "a", { type: "ClusterIP" });
    expect([plain.code, plain.body.spec.ports[0].nodePort]).toEqual([200, undefined]);
    expect((await api.call("POST", defaultServicesPath, nodePort("b", 30080))).code).toBe(201);
    await api.call("DELETE", `${defaultServicesPath}/b`);
    expect((await api.call("POST", defaultServicesPath, nodePort("c", 30080))).code).toBe(201);
  });

  test("are checked and not allocated by a dry run", async () => {
    await using api = await startServer();
    expect((await api.call("POST", `${defaultServicesPath}?dryRun=All`, nodePort("a", 30080))).code).toBe(201);
    expect((await api.call("POST", defaultServicesPath, nodePort("a", 30080))).code).toBe(201);
    expect((await api.call("POST", `${defaultServicesPath}?dryRun=All`, nodePort("b", 30080))).code).toBe(422);
  });

  test("can be allocated from a single-port range", async () => {
    await using api = await startServer({ nodePortRange: { first: 30500, last: 30501 } });
    for (const name of ["a", "b"]) expect((await api.call("POST", defaultServicesPath, nodePort(name))).code).toBe(201);
    expect((await api.call("POST", defaultServicesPath, nodePort("c"))).code).toBe(500);
  });
});
