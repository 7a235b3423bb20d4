# The first process of a machine of machine.ts, in new namespaces. It hides the folders that commands of the
# documentation change, and then runs the commands that arrive on standard input.
#
#   bash machine.sh FOLDER [NAME=PROGRAM]...
set -e
directory=$1
shift
mkdir -p "$directory"/{bin,home,tmp,srv,var/lib,var/log}
for program in "$@"; do
  touch "$directory/bin/${program%%=*}"
  mount -n --bind "${program#*=}" "$directory/bin/${program%%=*}"
done
[ ! -d "$TEST_COMMANDS" ] || { mkdir "$directory/commands"; mount -n --bind "$TEST_COMMANDS" "$directory/commands"; }
mount -n --rbind "$directory" /mnt
for path in /tmp /srv /var/lib /var/log; do mount -n --bind "/mnt$path" "$path"; done
mount -n -t tmpfs run /run
for path in /etc /usr/local; do
  mkdir -p "/run/changes$path" "/run/work$path"
  mount -n -t overlay -o "lowerdir=$path,upperdir=/run/changes$path,workdir=/run/work$path" overlay "$path"
done
[ ! -d /mnt/commands ] || mount -n -t overlay -o lowerdir=/mnt/commands:/usr/local/sbin overlay /usr/local/sbin
export HOME=/mnt/home PATH=/mnt/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
cd
mkdir dist
ln -s /mnt/bin/agent dist/agent
busybox hostname m1
# Old versions of curl do not know that these names mean this machine.
echo 127.0.0.1 localhost m1 shop.localhost hello.localhost >/etc/hosts
busybox ip link set lo up
set +e -m -o pipefail

sudo() { "$@"; }

# Functions for `<!-- setup` comments. CONTRIBUTING.md lists them.

# The tests reach no registry. This image stands in for nginx and for applications: busybox as a web server on port 80.
stand_in=(--change 'CMD ["sh", "-c", "trap exit TERM; httpd -f -p 80 -h /usr/share/nginx/html & wait"]' --change 'EXPOSE 80')

load_image() {
  for name in "$@"; do agent image import /mnt/stand-in.tar "$name" "${stand_in[@]}" || return; done
}

# A Deployment and a Service, both called web, whose pods are ready.
run_web() {
  load_image nginx:alpine && agent apply -f web.yaml && agent rollout status deploy/web
}

# Docker, with the stand-in as nginx:alpine. Its containers have a network only with --network.
start_docker() {
  local flags=(--bridge=none --iptables=false --ip6tables=false --ip-forward=false --ip-masq=false)
  [ "$1" != --network ] || flags=()
  dockerd "${flags[@]}" --exec-opt native.cgroupdriver=cgroupfs >/mnt/dockerd.log 2>&1 &
  until docker version >/dev/null 2>&1; do
    kill -0 $! || { cat /mnt/dockerd.log; return 1; }
    sleep 0.1
  done
  docker import "${stand_in[@]}" /mnt/stand-in.tar nginx:alpine
}

# Ctrl-C for `agent up` and `agent join`.
stop_node() {
  for node in $nodes; do { kill -INT -- "-$node"; wait "$node"; } 2>/dev/null; done
  nodes=
}

# Each line is a command. The answer is a line with its exit code.
while read -r request; do
  eval "$request"
  echo $?
done
