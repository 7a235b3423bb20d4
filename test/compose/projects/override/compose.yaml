include: [cache/compose.yaml]
services:
  app:
    extends: { file: base.yaml, service: base }
    environment: { B: main }
