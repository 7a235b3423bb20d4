services:
  cache:
    image: redis:debian
    command: --maxclients 77
