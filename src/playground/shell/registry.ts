/**
 * The images and tags that the playground knows, in place of a registry
 * (docs/internals/dashboard.md#images-in-the-playground).
 */
import type { Container } from "#api/types/core.v1.ts";
import type { Image } from "#lab/library/public.ts";
import { lookupTable } from "#lib/base/index.ts";
import { bootcampImage, databaseImage, echoImage, toolboxImage, webServerImage } from "./images.ts";

interface Repository {
  readonly image: Image;
  /** Matches the version in a tag: `1.27` in `1.27-alpine`. */
  readonly versions: RegExp;
  /** Set if nothing but this port is simulated. */
  readonly onlyPort?: number;
}

const toolbox = (versions: RegExp): Repository => ({ image: toolboxImage, versions });

const database = (versions: RegExp, port: number, daemon: string, ...clients: string[]): Repository => ({
  image: databaseImage(port, daemon, clients),
  versions,
  onlyPort: port,
});

const busybox = toolbox(/^1(\.[23]\d(\.\d)?)?$/);

const repositories = lookupTable<Repository>({
  nginx: {
    image: webServerImage("nginx", "/usr/share/nginx/html"),
    versions: /^1(\.([7-9]|[12]\d|3[01])(\.1?\d)?)?$/,
  },
  httpd: {
    image: webServerImage("httpd-foreground", "/usr/local/apache2/htdocs"),
    versions: /^2(\.[24](\.[1-6]\d)?)?$/,
  },
  busybox,
  "registry.k8s.io/busybox": busybox,
  "k8s.gcr.io/busybox": busybox,
  alpine: toolbox(/^3(\.[12]?\d(\.\d+)?)?$/),
  debian: toolbox(/^([7-9]|1[0-3])(\.\d+)?$/),
  ubuntu: toolbox(/^(1[2-9]|2[0-6])\.(04|10)$/),
  "curlimages/curl": toolbox(/^[78]\.\d+\.\d$/),
  redis: database(/^[2-8](\.\d+){0,2}$/, 6379, "redis-server", "redis-cli"),
  postgres: database(/^(9|1\d)(\.\d+){0,2}$/, 5432, "postgres", "psql", "pg_isready"),
  mysql: database(/^[589](\.\d+){0,2}$/, 3306, "mysqld", "mysql", "mysqladmin"),
  mariadb: database(/^1[0-3](\.\d+){0,2}$/, 3306, "mariadbd", "mariadb", "mariadb-admin", "mysql", "mysqladmin"),
  mongo: database(/^[3-8](\.\d+){0,2}$/, 27017, "mongod", "mongo", "mongosh"),
  "gcr.io/google-samples/kubernetes-bootcamp": { image: bootcampImage, versions: /^v1$/ },
  "jocatalin/kubernetes-bootcamp": { image: bootcampImage, versions: /^v[12]$/ },
  "ghcr.io/subicura/echo": { image: echoImage, versions: /^v[12]$/ },
});

/** Popular Docker Official Images that are not simulated. */
const otherOfficialImages = new Set(
  `adminer almalinux amazoncorretto amazonlinux archlinux bash caddy cassandra centos consul couchdb docker drupal
  eclipse-mosquitto eclipse-temurin elasticsearch fedora fluentd gcc ghost golang gradle haproxy hello-world influxdb
  jetty kibana kong logstash maven memcached mongo-express nats neo4j nextcloud node openjdk perl php phpmyadmin python
  rabbitmq registry rockylinux ruby rust solr sonarqube telegraf tomcat traefik varnish vault wordpress
  zookeeper`.split(/\s+/),
);

/** The parts of a tag besides its version. */
const variants = new Set(
  `latest stable mainline lts edge alpine slim perl otel glibc musl uclibc debian oracle stretch buster bullseye
  bookworm trixie xenial bionic focal jammy noble`.split(/\s+/),
);

/** Returns undefined if the playground cannot know whether the image exists. The library then runs a stub. */
export function findImage(reference: string): Image | "missing" | undefined {
  const { name, tag } = splitReference(reference);
  const repository = repositories[name];
  // Only Docker Official Images have a name without a slash, and there are few of them.
  if (repository === undefined) return name.includes("/") || otherOfficialImages.has(name) ? undefined : "missing";

  const parts = tag.replace(/alpine3\.\d+/, "alpine").split("-");
  return parts.every((part) => variants.has(part) || repository.versions.test(part)) ? repository.image : "missing";
}

/** Explains which of a container's mistakes the simulation would not notice. */
export function simulationWarningOf(container: Container): string | undefined {
  const { image = "", volumeMounts = [], startupProbe, readinessProbe, livenessProbe } = container;
  if (findImage(image) === "missing") return undefined;

  const repository = repositories[splitReference(image).name];
  if (repository === undefined)
    return `the playground cannot know whether the image "${image}" exists, or what it does. A stub runs instead, and passes every probe.`;
  if (repository.onlyPort)
    return `the simulated "${image}" only opens port ${repository.onlyPort}. It ignores its settings, and accepts every request.`;
  if (volumeMounts.some(({ mountPath }) => /^\/(etc\/nginx|usr\/local\/apache2\/conf)/.test(mountPath)))
    return `the simulated "${image}" ignores its configuration files, so its ports and paths may differ on a real cluster.`;
  if ([startupProbe, readinessProbe, livenessProbe].some((probe) => probe?.grpc || probe?.httpGet?.scheme === "HTTPS"))
    return `the playground does not check whether "${image}" supports the gRPC or HTTPS that its probe uses.`;
  return undefined;
}

function splitReference(reference: string): { readonly name: string; readonly tag: string } {
  const short = reference.replace(/^(docker\.io\/)?(library\/)?/, "").replace(/@.*/, "");
  const [name = "", tag = "latest"] = short.split(/:(?!.*\/)/);
  return { name, tag };
}
