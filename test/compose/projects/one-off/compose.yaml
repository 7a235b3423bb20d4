services:
  cache:
    image: redis:debian
  cli:
    image: tools:debian
    profiles: [tools]
    entrypoint: redis-cli -h cache
