greeting: hello
image: kubun.local/busybox:1
