services:
  again: { image: redis:debian, restart: always }
  once: { image: redis:debian }
