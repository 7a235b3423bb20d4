/** Builds PostgreSQL, Redis, nginx and PHP images from Debian packages. They are used like the official images. */
import { chmodSync, chownSync, mkdirSync, readdirSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { mustRun } from "#scripts/run.ts";
import { cachedTool } from "#scripts/tools.ts";
import { busyboxTar } from "../e2e/images.ts";

const postgresId = 999;

/** The Debian maintainer scripts that create these files have not run. */
const files: Readonly<Record<string, string>> = {
  "etc/passwd": `root:x:0:0::/root:/bin/sh\nwww-data:x:33:33::/:/bin/sh\npostgres:x:${postgresId}:${postgresId}::/:/bin/sh\nnobody:x:65534:65534::/:/bin/sh\n`,
  "etc/group": `root:x:0:\naudio:x:29:\nwww-data:x:33:\npostgres:x:${postgresId}:\nnogroup:x:65534:\n`,
  "etc/nsswitch.conf": "passwd: files\ngroup: files\nhosts: files dns\n",
  "etc/nginx/nginx.conf":
    "user www-data; daemon off; pid /tmp/nginx.pid; error_log stderr; events {}\nhttp { access_log off; include conf.d/*.conf; }\n",
  "etc/nginx/conf.d/default.conf": "server { listen 80; root /usr/share/nginx/html; }\n",
  "usr/share/nginx/html/index.html": "the page of the image\n",
  "etc/php.ini": "extension=pgsql\nextension=igbinary\nextension=redis\n",
  "etc/php-fpm.conf":
    "error_log=/tmp/php-fpm.log\n[www]\nuser=www-data\ngroup=www-data\nlisten=9000\npm=static\npm.max_children=2\nclear_env=no\n",
  "usr/local/bin/start-postgres": `#!/bin/sh -e
if [ ! -s "$PGDATA/PG_VERSION" ]; then
  echo "\${POSTGRES_PASSWORD:-$(cat "$POSTGRES_PASSWORD_FILE")}" > /tmp/password
  initdb --no-sync --auth-local=trust --auth-host=scram-sha-256 --pwfile=/tmp/password > /dev/null
  echo "host all all all scram-sha-256" >> "$PGDATA/pg_hba.conf"
fi
exec postgres -h '*' -k /tmp "$@"
`,
};

function configsOf(root: string): Readonly<Record<string, object>> {
  const [postgres] = readdirSync(join(root, "usr/lib/postgresql"));
  const [php] = readdirSync(join(root, "etc/php"));
  const path = `PATH=/usr/local/bin:/usr/lib/postgresql/${postgres}/bin:/usr/sbin:/usr/bin:/sbin:/bin`;
  const Env = [path, "PGUSER=postgres", "PGHOST=/tmp", "PGDATA=/var/lib/postgresql/data", "PHPRC=/etc/php.ini"];
  return {
    "tools:debian": { Env, Cmd: ["sh", "-c", "trap exit TERM; sleep infinity & wait"] },
    "postgres:debian": {
      Env,
      User: "postgres",
      Entrypoint: ["start-postgres"],
      StopSignal: "SIGINT",
      Volumes: { "/var/lib/postgresql/data": {} },
    },
    "redis:debian": {
      Env,
      WorkingDir: "/data",
      Entrypoint: ["redis-server", "--protected-mode", "no"],
      Healthcheck: { Test: ["CMD-SHELL", "redis-cli ping | grep PONG"], Interval: 1e9 },
    },
    "nginx:debian": { Env, Cmd: ["nginx"], ExposedPorts: { "80/tcp": {} } },
    "php:debian": { Env, Cmd: [`php-fpm${php}`, "--nodaemonize", "--fpm-config", "/etc/php-fpm.conf"] },
  };
}

/** Writes a `docker save` archive into `directory`, and returns its path. Needs root and the `applications` tool. */
export async function writeImages(directory: string): Promise<string> {
  const root = resolve(cachedTool("applications")!, "../../..");
  const own = join(directory, "own");
  const content = join(directory, "content");
  for (const path of ["tmp", "data", "var/lib/postgresql/data"]) mkdirSync(join(own, path), { recursive: true });
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(own, path)), { recursive: true });
    writeFileSync(join(own, path), text, { mode: text.startsWith("#!") ? 0o755 : 0o644 });
  }
  chmodSync(join(own, "tmp"), 0o1777);
  chownSync(join(own, "var/lib/postgresql/data"), postgresId, postgresId);
  mkdirSync(content);
  return writeArchive(directory, [await writeLayer(root, content), await writeLayer(own, content)], configsOf(root));
}

/**
 * Writes an archive of busybox images, and returns its path. `server:1` serves `$VERSION` on port 80, and exits with
 * 3 on SIGUSR1. It logs its starts and stops to /tmp/events. `stateful:1` also has the `VOLUME` /data, and `exposing:1`
 * serves on port 8080, its only `EXPOSE`.
 */
export async function writeBusyboxImages(directory: string): Promise<string> {
  const layer = await busyboxTar();
  const hex = Bun.SHA256.hash(layer, "hex");
  await Bun.write(join(directory, "content", `${hex}.tar`), layer);
  const script = `note() { read -r now _ < /proc/uptime; echo "$1@$now" >> /tmp/events; }
trap 'note stop; exit 0' TERM; trap 'exit 3' USR1; trap 'touch /tmp/reloaded' HUP
note start; mkdir -p /tmp/www; echo "$VERSION" > /tmp/www/index.html; cat /proc/sys/kernel/random/uuid > /tmp/instance
httpd -p 80 -h /tmp/www; while :; do sleep 3600 & wait; done`;
  const config = { Env: ["PATH=/bin"], Cmd: ["sh", "-c", script] };
  return writeArchive(directory, [hex], {
    "server:1": config,
    "stateful:1": { ...config, Volumes: { "/data": {} } },
    "exposing:1": {
      ...config,
      Cmd: ["sh", "-c", script.replace("-p 80", "-p 8080")],
      ExposedPorts: { "8080/tcp": {} },
    },
  });
}

/** `layers` are the digests of the files in the subdirectory `content`. */
async function writeArchive(
  directory: string,
  layers: readonly string[],
  configs: Readonly<Record<string, object>>,
): Promise<string> {
  const content = join(directory, "content");
  const manifest = Object.entries(configs).map(([name, config]) => {
    const rootfs = { type: "layers", diff_ids: layers.map((hex) => `sha256:${hex}`) };
    const text = JSON.stringify({ os: "linux", architecture: process.arch.replace("x64", "amd64"), config, rootfs });
    const Config = `${Bun.SHA256.hash(text, "hex")}.json`;
    writeFileSync(join(content, Config), text);
    return { Config, RepoTags: [name], Layers: layers.map((hex) => `${hex}.tar`) };
  });
  writeFileSync(join(content, "manifest.json"), JSON.stringify(manifest));
  await mustRun(["tar", "-C", content, "-cf", join(directory, "images.tar"), ...readdirSync(content)]);
  return join(directory, "images.tar");
}

/** Returns the layer's digest in hex. */
async function writeLayer(root: string, directory: string): Promise<string> {
  const unused = ["libLLVM*", "libz3*", "perl*", "bitcode", "./usr/share/doc", "./usr/share/man", "./usr/share/locale"];
  const path = join(directory, "layer");
  await mustRun(["tar", "-C", root, ...unused.map((pattern) => `--exclude=${pattern}`), "-cf", path, "."]);
  const hex = Bun.SHA256.hash(await Bun.file(path).bytes(), "hex");
  renameSync(path, join(directory, `${hex}.tar`));
  return hex;
}
