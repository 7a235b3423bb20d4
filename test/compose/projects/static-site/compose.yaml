services:
  web:
    image: nginx:debian
    ports: ["8080:80"]
    volumes: ["./site:/usr/share/nginx/html:ro"]
