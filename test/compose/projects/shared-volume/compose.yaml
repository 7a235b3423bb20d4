services:
  writer: { image: tools:debian, volumes: ["files:/files"] }
  web: { image: nginx:debian, volumes: ["files:/usr/share/nginx/html/files:ro"] }
  borrower: { image: tools:debian, volumes_from: ["writer"] }
volumes:
  files:
