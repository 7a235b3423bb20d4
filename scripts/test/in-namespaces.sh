# The first process in the new namespaces of a test file. It collects orphans while it waits for the command. When it
# ends, the kernel ends all other processes of the namespace, so a test that crashes leaves no agent behind.
bun scripts/loopback.ts && "$@"
exit $?
