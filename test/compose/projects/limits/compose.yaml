services:
  app:
    image: tools:debian
    shm_size: 128m
    mem_limit: 256m
    ulimits:
      nofile: { soft: 1111, hard: 2222 }
    sysctls:
      net.core.somaxconn: 333
    devices: ["/dev/fuse"]
