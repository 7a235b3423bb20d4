services:
  web: { image: nginx:debian, networks: [front] }
  app: { image: tools:debian, networks: [front, back] }
  cache: { image: redis:debian, networks: [back] }
networks:
  front:
  back: { internal: true }
