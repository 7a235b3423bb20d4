services:
  web:
    image: nginx:debian
    healthcheck:
      test: [CMD, curl, --fail, --silent, http://127.0.0.1/]
      interval: 1s
      retries: 1
