services:
  app:
    image: tools:debian
    init: true
    command: sleep infinity
  polite:
    image: tools:debian
    stop_signal: SIGUSR1
    volumes: ["./:/out"]
    command: sh -c 'trap "echo goodbye > /out/last; exit" USR1; sleep infinity & wait'
