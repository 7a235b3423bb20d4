services:
  web:
    image: nginx:debian
    deploy: { replicas: 3 }
  client:
    image: tools:debian
