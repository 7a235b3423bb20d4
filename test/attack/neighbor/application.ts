/** The production application: a Compose project that uses every supported key, with a marker in each secret. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { busyboxImage } from "../../e2e/images.ts";

export const marker = "MARKER";
export const shop = { namespace: "shop", host: "shop.test", port: 8090, databasePort: 5432 } as const;

/** `build` needs Docker, and `devices` and `gpus` tie a service to its node, which could then not be drained. */
export const omittedKeys = ["build", "devices", "gpus"];

const base = { image: busyboxImage, init: true, stop_grace_period: "2s" };
const script = (text: string) => ["sh", "-c", text];

/** The site shows its version and the database's rows. While it has the file `/tmp/outage`, it is unhealthy. */
export const servicesOf = (version: string) => ({
  db: {
    ...base,
    command: script(`exec httpd -f -p ${shop.databasePort} -h /data`),
    restart: "always",
    environment: { PASSWORD: "${PASSWORD}" },
    volumes: ["data:/data"],
    networks: { backend: { aliases: ["postgres"] } },
    depends_on: { migrate: { condition: "service_completed_successfully" } },
    healthcheck: { test: `wget -qO /dev/null 127.0.0.1:${shop.databasePort}/rows` },
  },
  migrate: {
    ...base,
    command: script("test -s /data/rows || echo orders > /data/rows"),
    volumes: ["data:/data"],
    network_mode: "none",
  },
  web: {
    ...base,
    command: [
      ...script(
        `until rows=$$(timeout 2 wget -qO- postgres:${shop.databasePort}/rows); do sleep 1; done; ` +
          `echo ${version} $$rows > /tmp/index.html; exec httpd -f -p 80 -h /tmp`,
      ),
      "--key=${PASSWORD}",
    ],
    restart: "always",
    healthcheck: { test: "test ! -e /tmp/outage && wget -qO /dev/null 127.0.0.1", interval: "2s", retries: 2 },
    depends_on: { db: { condition: "service_healthy" } },
    deploy: { update_config: { failure_action: "rollback" } },
    networks: ["default", "backend"],
    ports: [`${shop.port}:80`],
    env_file: "web.env",
    secrets: ["key", "password"],
    configs: ["site", "dsn"],
    volumes: ["./site.conf:/etc/site.conf:ro"],
    labels: {
      "homepage.widget.key": "${PROXY_KEY}",
      "traefik.http.routers.admin.rule": `Host(\`${shop.host}\`) && PathPrefix(\`/admin\`)`,
      "traefik.http.routers.admin.middlewares": "login,headers",
      "traefik.http.middlewares.login.basicauth.users": `ada:{PLAIN}${marker}-login`,
      "traefik.http.middlewares.headers.headers.customrequestheaders.X-Proxy-Auth": "${PROXY_KEY}",
    },
    "x-kubun": { host: shop.host, all_nodes: true },
  },
  report: { ...base, command: "true", volumes_from: ["web:ro"], "x-kubun": { schedule: "0 0 29 2 *" } },
  tools: { ...base, command: "sleep 3600", profiles: ["ops"], secrets: ["cloud"], environment: ["DEPLOY_TOKEN"] },
  worker: {
    extends: { file: "base.yaml", service: "base" },
    annotations: { "example.com/team": "shop" },
    attach: false,
    cap_add: ["CHOWN"],
    cap_drop: ["ALL"],
    container_name: "queue-worker",
    cpu_period: 100_000,
    cpu_quota: 50_000,
    cpus: 0.5,
    dns_opt: ["timeout:1"],
    dns_search: ["home.arpa"],
    entrypoint: ["sleep", "3600"],
    expose: [9000],
    extra_hosts: ["mail.test=192.0.2.7"],
    group_add: ["2000"],
    hostname: "worker",
    ipc: "private",
    label_file: "worker.labels",
    links: ["web:site"],
    mem_limit: "64m",
    mem_reservation: "8m",
    pid: "",
    pids_limit: 100,
    platform: `linux/${process.arch === "x64" ? "amd64" : process.arch}`,
    post_start: [{ command: ["true", "${PASSWORD}"] }],
    pre_stop: [{ command: "true" }],
    privileged: false,
    pull_policy: "missing",
    read_only: true,
    restart: "unless-stopped",
    runtime: "runc",
    scale: 1,
    security_opt: ["no-new-privileges"],
    shm_size: "1m",
    stdin_open: true,
    stop_signal: "SIGINT",
    sysctls: { "net.ipv4.ip_unprivileged_port_start": "0" },
    tmpfs: ["/run"],
    tty: true,
    ulimits: { nofile: 1024 },
    user: "1000",
    working_dir: "/tmp",
  },
});

/** Writes the checkout to `home/shop`, with private files in it and beside it. Returns its path. */
export function writeCheckout(home: string, version: string): string {
  const project = {
    services: servicesOf(version),
    volumes: { data: {} },
    networks: { backend: { name: "backend", internal: true } },
    secrets: { key: { file: "./key" }, password: { environment: "PASSWORD" }, cloud: { file: "../credentials" } },
    configs: { site: { file: "${SITE_CONFIG:-./site.conf}" }, dsn: { content: "db://shop:${PASSWORD}@db" } },
  };
  const files = {
    "compose.yaml": JSON.stringify(project, null, 1),
    "base.yaml": JSON.stringify({ services: { base } }),
    ".env": `PROXY_KEY=${marker}-proxy`,
    "web.env": `API_KEY=${marker}-api`,
    "worker.labels": "role=worker",
    "site.conf": "workers 2",
    key: `${marker}-key`,
    "shop.kubeconfig": `${marker}-kubeconfig`,
    "../credentials": `${marker}-cloud`,
  };
  const directory = join(home, shop.namespace);
  mkdirSync(directory, { recursive: true });
  for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
  return directory;
}
