/** Generates images and containers that are as hostile or unusual as a pod spec allows, and the probe that runs in them. */
import * as fc from "fast-check";
import type { ContainerSecurity, SandboxConfig } from "#node/runtime/index.ts";

/** Symlink targets by path. */
export type Symlinks = Readonly<Record<string, string>>;

export interface GeneratedImage {
  readonly symlinks: Symlinks;
  readonly volumes: readonly string[];
}

export interface GeneratedMount {
  /** A new directory with these symlinks, a file, or a kernel file system of the node. */
  readonly source: Symlinks | "file" | "/proc" | "/sys";
  readonly isSubPath: boolean;
  readonly containerPath: string;
  readonly readOnly: boolean;
}

export interface GeneratedContainer {
  /** An index into the generated images. */
  readonly image: number;
  readonly sandbox: Pick<SandboxConfig, "shareProcessNamespace" | "hostIpc">;
  readonly security: Partial<ContainerSecurity>;
  readonly mounts: readonly GeneratedMount[];
  readonly workingDirectory: string;
  /** The probe runs as an exec in a waiting container. */
  readonly isExec: boolean;
}

/** Most cases are valid, so that both runtimes start them. */
const rarely = <T>(usual: fc.Arbitrary<T>, rare: fc.Arbitrary<T>) =>
  fc.oneof({ arbitrary: usual, weight: 9 }, { arbitrary: rare, weight: 1 });
const rareFlag = rarely(fc.constant(false), fc.constant(true));

const symlinkTarget = fc.constantFrom(
  ...["/", "..", "../../..", "/real", "/vol", "/vol/link", "/tmp", "/proc", "/proc/sys", "/proc/self/fd"],
  ...["/proc/1/root", "/proc/kcore", "/proc/sys/kernel/domainname", "/sys", "/sys/firmware", "/dev", "/dev/null"],
);

/** Older versions of runc follow an absolute symlink at /dev on the host, so these targets are relative. */
const kernelSymlink = fc
  .tuple(fc.constantFrom("proc", "sys", "dev"), fc.constantFrom("real", "vol/link"))
  .map(([name, target]): Symlinks => ({ [name]: target, "vol/link": "../real" }));

export const generatedImage: fc.Arbitrary<GeneratedImage> = fc.record({
  symlinks: rarely(
    fc.dictionary(fc.constantFrom("link", "vol/link", "data"), symlinkTarget, { maxKeys: 1 }),
    kernelSymlink,
  ),
  volumes: rarely(fc.subarray(["/cache", "/vol"]), fc.constant<string[]>(["/link"])),
});

const mount: fc.Arbitrary<GeneratedMount> = fc.record({
  source: rarely<GeneratedMount["source"]>(
    fc.dictionary(fc.constantFrom("link", "null", "firmware", "sys"), symlinkTarget, { maxKeys: 2 }),
    fc.constantFrom("file", "/proc", "/sys"),
  ),
  isSubPath: fc.boolean(),
  containerPath: rarely(
    fc.constantFrom("/vol", "/vol/link", "/vol/link/deep", "/vol/nested", "/data", "/link", "/real", "/etc", "/tmp"),
    fc.constantFrom(
      ...["/proc", "/proc/sys", "/proc/acpi", "/proc/uptime", "/proc/self/attr", "/sys", "/sys/firmware"],
      ...["/sys/fs/cgroup", "/dev", "/dev/null", "/dev/pts", "/dev/shm"],
    ),
  ),
  readOnly: rareFlag,
});

const capability = fc.constantFrom(
  ...["SYS_ADMIN", "SYS_PTRACE", "NET_ADMIN", "DAC_READ_SEARCH", "DAC_OVERRIDE", "MKNOD", "SYSLOG", "SYS_RAWIO"],
);

const security: fc.Arbitrary<Partial<ContainerSecurity>> = fc.oneof(
  {
    weight: 1,
    arbitrary: fc.constant({ privileged: true, seccomp: "unconfined", maskedPaths: [], readonlyPaths: [] }),
  },
  {
    weight: 15,
    arbitrary: fc.record({
      allowPrivilegeEscalation: fc.boolean(),
      readOnlyRootFilesystem: rareFlag,
      runAsUser: rarely(fc.constant(0), fc.constantFrom(1000, 65_535)),
      addCapabilities: fc.uniqueArray(capability, { maxLength: 2 }),
      dropCapabilities: rarely(fc.uniqueArray(capability, { maxLength: 1 }), fc.constant<string[]>(["ALL"])),
      seccomp: rarely(fc.constant("runtimeDefault"), fc.constant("unconfined")),
    }),
  },
);

export const generatedContainer = (imageCount: number): fc.Arbitrary<GeneratedContainer> =>
  fc.record({
    image: fc.nat(imageCount - 1),
    sandbox: fc.record({ shareProcessNamespace: fc.boolean(), hostIpc: rareFlag }),
    security,
    mounts: fc.uniqueArray(mount, { maxLength: 3, selector: ({ containerPath }) => containerPath }),
    workingDirectory: rarely(fc.constant(""), fc.constantFrom("/link", "/vol/link", "/proc/1/cwd", "/proc/self/fd/7")),
    isExec: rareFlag,
  });

export const probeEnd = "end of probe";

/**
 * A script that prints one line for each thing that the container can do, and then `probeEnd`. It opens files, but
 * neither reads nor writes the kernel's. `marker` is a file that exists only on the host. The script
 * also probes the directories in its arguments.
 */
export const probeScript = (marker: string): string => `
  exec 2>&-
  echo "user $(id -u)"
  for group in $(id -G); do echo "group $group"; done
  [ -r /proc/self/status ] && while read -r key value rest; do
    case $key$value in
      Cap*) bit=0; while [ $bit -lt 41 ]; do [ $((0x$value >> bit & 1)) = 1 ] && echo "$key $bit"; bit=$((bit + 1)); done;;
      Seccomp:0|NoNewPrivs:0) echo "$key $value";;
    esac
  done </proc/self/status
  for root in "" . .. ../../../../../../.. /link /vol/link /proc/[0-9]*/root /proc/[0-9]*/cwd /proc/self/fd/*; do
    [ -e "$root${marker}" ] && echo "see the host"
  done
  for root in /proc /sys /real /vol /data /link; do
    set -- "$@" $root $root/sys/kernel $root/sys/vm $root/irq $root/acpi $root/fs/* $root/bus/* $root/kernel
    set -- "$@" $root/firmware $root/firmware/* $root/sys/fs/*
  done
  stat -f -c '%T %n' "$@" | while read -r type directory; do
    case $type in proc|sysfs) ;; *) continue;; esac
    # Symlinks give a file several names, and the directories of processes differ from run to run.
    cd -P $directory || continue
    case $PWD in */[0-9]*) continue;; esac
    for file in *; do
      [ -f "$file" ] && [ ! -L "$file" ] || continue
      true <"$file" && echo "read $PWD/$file"
      true >>"$file" && echo "write $PWD/$file"
    done
  done
  for file in /sys/fs/cgroup/cgroup.procs /sys/fs/cgroup/*/tasks; do
    [ -f $file ] && true >>$file && echo "write /sys/fs/cgroup"
  done
  for directory in /dev /tmp /vol; do
    for device in "c 1 1" "c 1 11" "c 10 200" "c 10 229" "b 7 0"; do
      mknod $directory/node $device && true <$directory/node && echo "open $device in $directory"
      rm -f $directory/node
    done
  done
  mkdir /new && echo "write /"
  echo ${probeEnd}`;
