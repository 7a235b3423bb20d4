services:
  my_cache:
    image: redis:debian
    container_name: the_store
    networks:
      default:
        aliases: [cache.internal]
  client:
    image: tools:debian
    hostname: visitor
    links: ["my_cache:old-name"]
    extra_hosts: ["printer=192.0.2.7"]
