services:
  app:
    environment: { C: override }
