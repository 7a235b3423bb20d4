# PID 1 in a test file's new namespaces. It reaps orphans while it waits for the command. When it
# exits, the kernel kills all other processes in the namespace, so a test that crashes leaves no agent behind.

# Keep the names of pod namespaces off the machine, and hide the machine's CNI configuration from the agents.
private() { mkdir -p "$1" && mount -t tmpfs -o mode=755 tmpfs "$1"; }
private /run/netns || exit
if [ -d /etc/cni ]; then private /etc/cni && private /opt/cni || exit; fi

# See commandDirectory in scripts/tools.ts.
if [ -d "$TEST_COMMANDS" ]; then
  mount -n -t overlay -o "lowerdir=$TEST_COMMANDS:/usr/local/sbin" overlay /usr/local/sbin || exit
  PATH=${PATH%":$TEST_COMMANDS"}:/usr/local/sbin
fi

bun scripts/loopback.ts && "$@"
exit $?
