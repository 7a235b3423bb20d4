/** Mounts a CIFS volume of a Compose file in a VM. The kernel's SMB server runs in the same VM. */
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { skipReason } from "../e2e/harness.ts";
import { busyboxImage, busyboxTar } from "../e2e/images.ts";
import { agentPath } from "../support/cluster.ts";
import { cannotRun, noTool } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { emulationMsMax, noVirtualMachine, VirtualMachine } from "./virtual-machine.ts";

const startServer = `
  mkdir -p /srv/media/films /etc/ksmbd
  printf '[media]\npath = /srv/media\nread only = no\nforce user = root\n' > /etc/ksmbd/ksmbd.conf
  ksmbd.adduser -a -p 'open,sesame' ada
  ip link add nas up type veth peer name nas2
  ip address add 192.0.2.1/24 dev nas
  modprobe ksmbd
  ksmbd.mountd >/dev/null 2>&1`;

const composeFile = `name: media
services:
  web: { image: "${busyboxImage}", init: true, command: sleep 100000, volumes: ["films:/films"] }
volumes:
  films:
    driver_opts: { type: cifs, device: //nas/media/films, o: "addr=192.0.2.1,username=ada,password=\${PASSWORD},uid=1000" }`;

test.skipIf(cannotRun(skipReason, noVirtualMachine(), noTool("guest-smb")))(
  "a share is mounted with a stored password, and keeps its files after down",
  async () => {
    const directory = testDirectory();
    writeFileSync(join(directory, "busybox.tar"), await busyboxTar());
    writeFileSync(join(directory, "compose.yaml"), composeFile);
    const own = ["busybox.tar", "compose.yaml"].map((name) => [`/root/${name}`, join(directory, name)]);
    const files = { "/root/agent": agentPath, ...Object.fromEntries(own) };
    await using machine = await VirtualMachine.boot({ files, memoryMebibytes: 1536, tools: ["guest-smb"] });
    await machine.sh(startServer);
    await machine.sh(`/root/agent install; agent image import /root/busybox.tar --name ${busyboxImage}`);
    const compose = "agent compose -f /root/compose.yaml";

    expect(await machine.sh(`PASSWORD=wrong ${compose} up --wait --wait-timeout 60 2>&1 || true`)).toContain(
      "refuses this user name or password",
    );
    await machine.sh(`${compose} env set PASSWORD=open,,sesame; ${compose} up --wait`);
    expect(await machine.sh(`${compose} exec -T web sh -c 'echo film > /films/a; stat -c %u /films/a'`)).toMatch(
      /^1000/,
    );
    expect(await machine.sh("agent get pods,events -n media -o yaml")).not.toContain("sesame");
    await machine.sh(`${compose} down -v`);
    expect(await machine.sh("grep -c cifs /proc/mounts || true; cat /srv/media/films/a")).toMatch(/^0\s+film/);
  },
  2 * emulationMsMax,
);
