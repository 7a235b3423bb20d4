/** Starts real software that users run on their hosts. Each process exits with its host. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { ensureTool } from "#scripts/tools.ts";
import { eventually } from "../support/eventually.ts";
import { testDirectory } from "../support/test-directory.ts";
import type { Host, Stop } from "./host.ts";

export async function startFirewalld(host: Host): Promise<void> {
  await host.sh("mkdir -p /run/dbus");
  host.serve("dbus-daemon --system --nofork --nopidfile");
  await eventually("D-Bus", () => host.sh("test -S /run/dbus/system_bus_socket"));
  host.serve("firewalld --nofork --nopid");
  await eventually("firewalld", () => host.sh("firewall-cmd --state"));
}

/** Starts Docker with default networking: a bridge, its rules, and a DROP policy if it enables forwarding. */
export async function startDocker(host: Host): Promise<Stop> {
  const stop = host.serve(`dockerd --data-root ${testDirectory()} --storage-driver vfs --log-level fatal`);
  await eventually("dockerd", () => host.sh("curl --silent --fail --unix-socket /run/docker.sock http://docker/_ping"));
  return stop;
}

export async function startNginx(host: Host, port: number): Promise<Stop> {
  const directory = testDirectory();
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) => `${name}_temp_path ${name};`);
  const server = `server { listen ${port}; return 200 nginx; }`;
  const settings = `daemon off; master_process off; pid pid; events {} http { access_log off; ${paths.join(" ")} ${server} }`;
  writeFileSync(join(directory, "nginx.conf"), settings);
  const stop = host.serve(`${await ensureTool("nginx")} -p ${directory} -c nginx.conf -e stderr`);
  await eventually("nginx", () => host.sh(`curl --silent --noproxy '*' http://127.0.0.1:${port}/`));
  return stop;
}

/** The machine gives up its lease, and its DHCP client gets `address` from dnsmasq on the segment's router. */
export async function leaseAddress(host: Host, address: string): Promise<void> {
  const directory = testDirectory();
  const range = `--dhcp-range=${address},${address} --dhcp-leasefile=${directory}/given --dhcp-authoritative --no-ping`;
  const words = `dnsmasq --keep-in-foreground --conf-file=/dev/null --pid-file= --port=0 ${range}`.split(" ");
  await using _server = Bun.spawn(words, { stderr: "inherit" });
  await host.sh("ip address flush dev eth0");
  const stop = host.serve(`dhclient -d -q -lf ${directory}/leases --no-pid eth0`);
  await eventually("the lease", () => host.sh(`ip address show eth0 | grep ${address}/ && ip route | grep default`));
  await stop();
  host.address = address;
}
