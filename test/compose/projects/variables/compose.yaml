services:
  app:
    image: tools:debian
    env_file: [app.env]
    environment:
      WINNER: file
      DEFAULTED: ${UNSET:-fallback}
      DOLLAR: $$(HOME) $$HOME
      FROM_DOTENV:
