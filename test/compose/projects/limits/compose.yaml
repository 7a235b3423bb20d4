services:
  app:
    image: tools:debian
    shm_size: 128m
    mem_limit: 256m
    ulimits:
      # The probes read the soft limit from PID 1, because `runc exec` can lose it (opencontainers/runc#4195).
      nofile: { soft: 1111, hard: 2222 }
    sysctls:
      net.core.somaxconn: 333
    devices: ["/dev/fuse"]
