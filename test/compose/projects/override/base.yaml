services:
  base:
    image: tools:debian
    working_dir: /srv
    environment: { A: base, B: base, C: base }
