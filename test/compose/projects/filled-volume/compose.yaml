services:
  web:
    image: nginx:debian
    volumes: ["pages:/usr/share/nginx/html"]
  bare:
    image: tools:debian
    volumes: ["empty:/usr/share/nginx/html:nocopy"]
volumes:
  pages:
  empty:
