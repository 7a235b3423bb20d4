#!/bin/sh
# Runs a command with a dedicated Docker daemon: private socket, data and state in a temporary directory, no bridge and
# no iptables rules, stopped and removed afterwards. The command finds it through DOCKER_HOST. With --network as the
# first argument, the daemon has its usual bridge and rules; use that only in a separate network namespace.
#
#   scripts/with-docker.sh bun test test/integration/docker
set -eu

network="--bridge=none --iptables=false --ip6tables=false --ip-forward=false --ip-masq=false"
if [ "${1:-}" = --network ]; then
  network=
  shift
fi
if [ "$#" -eq 0 ]; then
  echo "usage: $0 command [argument...]" >&2
  exit 2
fi
if [ "$(id -u)" -ne 0 ]; then
  echo "$0: needs root to start dockerd" >&2
  exit 1
fi
if ! command -v dockerd >/dev/null; then
  echo "$0: needs dockerd; install the package docker.io" >&2
  exit 1
fi

directory=$(mktemp -d "${TMPDIR:-/tmp}/with-docker.XXXXXX")
socket=$directory/docker.sock
# If the file `restart` exists when the daemon exits, the daemon starts again.
supervise() {
  trap 'kill "$!"; wait; exit' TERM
  while :; do
    dockerd --host "unix://$socket" --data-root "$directory/data" --exec-root "$directory/exec" --pidfile "$directory/dockerd.pid" \
      $network --exec-opt native.cgroupdriver=cgroupfs &
    wait "$!" || true
    rm "$directory/restart" 2>/dev/null || break
  done
}
supervise >"$directory/log" 2>&1 &
daemon=$!

finish() {
  kill "$daemon" 2>/dev/null || true
  wait "$daemon" 2>/dev/null || true
  # Overlay mounts of leftover containers.
  awk -v directory="$directory/" 'index($2, directory) == 1 { print $2 }' /proc/mounts | sort -r | xargs -r umount -l 2>/dev/null || true
  rm -rf "$directory"
}
trap finish EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

tries=0
until [ "$(curl -s --unix-socket "$socket" http://docker/_ping 2>/dev/null)" = OK ]; do
  tries=$((tries + 1))
  if ! kill -0 "$daemon" 2>/dev/null || [ "$tries" -gt 600 ]; then
    echo "$0: dockerd did not start:" >&2
    tail -n 20 "$directory/log" >&2
    exit 1
  fi
  sleep 0.1
done

DOCKER_HOST="unix://$socket"
export DOCKER_HOST
"$@"
