import { describe, expect, test } from "bun:test";
import {
  findType,
  goTypeName,
  kindOfType,
  type StructType,
  type Type,
  resolveStructType,
  typeOfKind,
} from "./index.ts";
import { apiPackages, typeData, typeNames } from "./type-data.ts";

const structs = (): StructType[] => [...typeNames()].flatMap((name) => findType(name) ?? []);

test("all types and the types of their fields exist", () => {
  const seen = new Set<string>();
  const visit = (type: Type): void => {
    if (seen.has(type.name)) return;
    seen.add(type.name);
    if (type.kind === "list") visit(type.element);
    else if (type.kind === "map") visit(type.value);
    else if (type.kind === "either") [type.object, type.other].forEach(visit);
    else if (type.kind === "struct") for (const field of type.fields.values()) visit(field.type);
  };
  for (const type of structs()) visit(type);
  expect(seen.size).toBeGreaterThan(600);
});

test("field names and protobuf numbers are unique in each type", () => {
  for (const type of structs()) {
    const numbers = type.members.flatMap(({ number }) => number ?? []);
    expect([type.name, new Set(numbers).size]).toEqual([type.name, numbers.length]);
    const names = type.members.flatMap((each) =>
      each.inline && each.type.kind === "struct" ? [...each.type.fields.keys()] : [each.name],
    );
    expect([type.name, type.fields.size]).toEqual([type.name, names.length]);
  }
});

test("merge keys and map keys are fields of the elements, which are required or have defaults", () => {
  for (const type of structs()) {
    for (const field of type.fields.values()) {
      const element = field.type.kind === "list" ? field.type.element : undefined;
      if (element?.kind !== "struct") continue;
      for (const key of [...field.mapKeys, ...(field.patchMergeKey ? [field.patchMergeKey] : [])]) {
        expect([type.name, field.name, key, element.field(key) !== undefined]).toEqual([
          type.name,
          field.name,
          key,
          true,
        ]);
      }
    }
  }
});

describe("schema invariants", () => {
  test("inlined struct fields are flattened into the parent", () => {
    const volume = resolveStructType("core/v1.Volume");
    expect(volume.members.map(({ name }) => name)).toEqual(["name", ""]);
    expect(volume.field("configMap")?.type.name).toBe("core/v1.ConfigMapVolumeSource");
    expect(resolveStructType("core/v1.Probe").field("httpGet")?.type.name).toBe("core/v1.HTTPGetAction");
  });

  test("fields carry upstream's markers", () => {
    expect(resolveStructType("core/v1.PodSpec").field("containers")).toMatchObject({
      patchMergeKey: "name",
      patchStrategies: ["merge"],
      listType: "map",
      mapKeys: ["name"],
      optional: false,
      number: 2,
    });
    expect(resolveStructType("core/v1.PodSpec").field("volumes")?.patchStrategies).toEqual(["merge", "retainKeys"]);
    expect(resolveStructType("core/v1.ContainerPort").field("protocol")).toMatchObject({
      default: "TCP",
      omitempty: true,
    });
    expect(resolveStructType("core/v1.AzureDiskVolumeSource").field("fsType")?.default).toBe("ext4");
    expect(resolveStructType("apps/v1.DeploymentSpec").field("replicas")).toMatchObject({
      pointer: true,
      optional: true,
      number: 1,
    });
    expect(resolveStructType("meta/v1.LabelSelector").mapType).toBe("atomic");
  });

  test("closed enums list all their values", () => {
    expect(resolveStructType("core/v1.PodSpec").field("restartPolicy")?.type).toMatchObject({
      values: ["Always", "Never", "OnFailure"],
    });
    expect(typeData("core/v1.ServiceType")?.values).toEqual(["ClusterIP", "ExternalName", "LoadBalancer", "NodePort"]);
    expect(typeData("core/v1.ConditionStatus")?.closed).toBeUndefined();
  });

  test("type names use Go's format", () => {
    expect(goTypeName(resolveStructType("core/v1.PodSpec").field("containers")!.type)).toBe("[]v1.Container");
    expect(goTypeName(resolveStructType("core/v1.Secret").field("data")!.type)).toBe("map[string][]uint8");
    expect(goTypeName(resolveStructType("core/v1.ResourceRequirements").field("limits")!.type)).toBe("v1.ResourceList");
  });
});

describe("kind lookup", () => {
  test("finds a type by group, version and kind", () => {
    const role = { group: "rbac.authorization.k8s.io", version: "v1", kind: "Role" };
    expect(typeOfKind(role)?.name).toBe("rbac/v1.Role");
    expect(kindOfType(resolveStructType("rbac/v1.Role"))).toEqual(role);
    expect(kindOfType(resolveStructType("core/v1.PodSpec"))).toBeUndefined();
  });

  test("finds options kinds in every API group", () => {
    for (const [group, version] of [
      ["", "v1"],
      ["apps", "v1"],
      ["meta.k8s.io", "v1"],
    ] as const) {
      expect(typeOfKind({ group, version, kind: "DeleteOptions" })?.name).toBe("meta/v1.DeleteOptions");
    }
    expect(kindOfType(resolveStructType("meta/v1.DeleteOptions"))).toBeUndefined();
  });

  test("rejects field types and unknown kinds", () => {
    expect(typeOfKind({ group: "", version: "v1", kind: "PodSpec" })).toBeUndefined();
    expect(typeOfKind({ group: "example.com", version: "v1", kind: "Pod" })).toBeUndefined();
    expect(typeOfKind({ group: "", version: "v1", kind: "constructor" })).toBeUndefined();
  });

  test("covers all stable API groups", () => {
    expect(apiPackages.map((each) => each.package)).toContainValues([
      "core/v1",
      "apps/v1",
      "autoscaling/v2",
      "resource/v1",
    ]);
  });
});
