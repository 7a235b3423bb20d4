/** Configures the backend, and nginx, Caddy and Traefik to do the same work as kubun's proxy. */
import { closeSync, ftruncateSync, openSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { cachedCondaBinary, ensureTool } from "#scripts/tools.ts";

export interface ProxyBenchSetup {
  /** Holds `tls.crt` and `tls.key`, and receives the configuration files. */
  readonly directory: string;
  /** `address:port`. */
  readonly backend: string;
  readonly hosts: readonly string[];
}

export interface ProxyListenPorts {
  readonly http: number;
  readonly https: number;
}

export const downloadBytes = 1_000_000_000;

/** Returns the command for a server with 60 bytes at `/`, and a sparse file at `/download`. */
export function backendCommand({ directory, backend }: ProxyBenchSetup): Promise<readonly string[]> {
  const fd = openSync(join(directory, "download"), "w");
  ftruncateSync(fd, downloadBytes);
  closeSync(fd);
  const server = `server {
    listen ${backend};
    location / { return 200 ${"x".repeat(60)}; }
    location = /download { root ${directory}; sendfile on; }
  }`;
  return nginxWith(directory, "backend", server);
}

export function nginxCommand(
  { directory, backend, hosts }: ProxyBenchSetup,
  ports: ProxyListenPorts,
): Promise<readonly string[]> {
  const servers = `
    upstream backend { server ${backend}; keepalive 256; keepalive_requests 1000000000; }
    server_names_hash_max_size ${4 * hosts.length};
    server {
      listen ${ports.http}; listen ${ports.https} ssl http2; server_name ${hosts.join(" ")};
      ssl_certificate ${directory}/tls.crt; ssl_certificate_key ${directory}/tls.key; ssl_protocols TLSv1.2 TLSv1.3;
      proxy_http_version 1.1; proxy_max_temp_file_size 0; proxy_buffers 8 64k;
      proxy_set_header Connection ""; proxy_set_header Host $host; proxy_set_header X-Forwarded-Host $host;
      proxy_set_header X-Forwarded-For $remote_addr; proxy_set_header X-Real-IP $remote_addr;
      proxy_set_header X-Forwarded-Port $server_port; proxy_set_header X-Forwarded-Proto $scheme;
      location / { proxy_pass http://backend; }
    }`;
  return nginxWith(directory, "nginx", servers);
}

async function nginxWith(directory: string, name: string, servers: string): Promise<readonly string[]> {
  const path = join(directory, `${name}.conf`);
  const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(
    (each) => `${each}_temp_path ${directory}/${each};`,
  );
  writeFileSync(
    path,
    `user root; worker_processes 1; daemon off; pid ${path}.pid; events { worker_connections 4096; }
    http { ${temporary.join(" ")} access_log off; keepalive_requests 1000000000; ${servers} }`,
  );
  return [await ensureTool("nginx"), "-e", "stderr", "-c", path];
}

/** One route lists all hosts, because Caddy would try separate routes one by one. */
export async function caddyCommand(
  { directory, backend, hosts }: ProxyBenchSetup,
  ports: ProxyListenPorts,
): Promise<readonly string[]> {
  const proxy = {
    handler: "reverse_proxy",
    upstreams: [{ dial: backend }],
    transport: { protocol: "http", compression: false, keep_alive: { max_idle_conns_per_host: 256 } },
  };
  const common = { routes: [{ match: [{ host: hosts }], handle: [proxy] }], automatic_https: { disable: true } };
  const servers = {
    plain: { ...common, listen: [`:${ports.http}`] },
    secure: { ...common, listen: [`:${ports.https}`], protocols: ["h1", "h2"], tls_connection_policies: [{}] },
  };
  const certificates = { load_files: [{ certificate: `${directory}/tls.crt`, key: `${directory}/tls.key` }] };
  const config = {
    admin: { disabled: true, config: { persist: false } },
    storage: { module: "file_system", root: directory },
    logging: { logs: { default: { level: "FATAL" } } },
    apps: { http: { servers }, tls: { certificates } },
  };
  const path = join(directory, "caddy.json");
  writeFileSync(path, JSON.stringify(config));
  return [await ensureTool("caddy"), "run", "--config", path];
}

/** Traefik tries its routers one by one, and the measured host's comes first. JSON is also YAML. */
export async function traefikCommand(
  { directory, backend, hosts }: ProxyBenchSetup,
  ports: ProxyListenPorts,
): Promise<readonly string[]> {
  const routers = hosts.flatMap((host, index) => {
    const common = { rule: `Host(\`${host}\`)`, service: "backend", priority: hosts.length - index };
    return [
      [`plain-${index}`, { ...common, entryPoints: ["plain"] }],
      [`secure-${index}`, { ...common, entryPoints: ["secure"], tls: {} }],
    ] as const;
  });
  const config = {
    http: {
      routers: Object.fromEntries<object>(routers),
      services: { backend: { loadBalancer: { servers: [{ url: `http://${backend}` }] } } },
    },
    tls: { certificates: [{ certFile: `${directory}/tls.crt`, keyFile: `${directory}/tls.key` }] },
  };
  const path = join(directory, "traefik.yaml");
  writeFileSync(path, JSON.stringify(config));
  return [
    cachedCondaBinary("traefik")!,
    "--global.checkNewVersion=false",
    `--entryPoints.plain.address=:${ports.http}`,
    `--entryPoints.secure.address=:${ports.https}`,
    `--providers.file.filename=${path}`,
  ];
}
