#!/bin/sh
# Installs kubun as a service that starts at boot. See docs/install.md.
#
# This script only fetches the program and verifies it. "agent install" does the rest, and gets all other flags.
set -eu

usage() {
	cat <<'END'
Usage: install.sh [--from SOURCE] [--sha256 CHECKSUM] [flags of "agent install"]

  --from SOURCE      a release folder with SHA256SUMS, its URL, or the program itself
                     (default: the folder of this script)
  --sha256 CHECKSUM  of SHA256SUMS, or of the program; a URL without HTTPS needs it

  sudo sh install.sh                                       the first node of a cluster
  sudo sh install.sh --join 10.0.0.5 --token-file token    a further node
END
}

fail() {
	echo "error: $*" >&2
	exit 1
}

# fetch SOURCE TARGET. What begins with HTTPS is never redirected to HTTP.
fetch() {
	case $1 in
	https://*) download "$1" "$2" https ;;
	http://*) download "$1" "$2" http,https ;;
	*) cp -- "$1" "$2" ;;
	esac || fail "$1 cannot be read"
}

download() {
	command -v curl >/dev/null || fail "a download needs curl; install it, or copy the release to this machine"
	if [ -t 2 ]; then progress=--progress-bar; else progress=--silent; fi
	curl --fail --show-error "$progress" --location --retry 3 --proto "=$3" --output "$2" -- "$1"
}

# verify FILE CHECKSUM NAME
verify() {
	found=$(sha256sum <"$1" | cut -d ' ' -f 1)
	[ "$found" = "$2" ] || fail "$3 has the checksum $found, not $2; it is damaged, or another file"
}

program_name() {
	[ "$(uname -s)" = Linux ] || fail "kubun needs Linux"
	case $(uname -m) in
	x86_64) echo agent-linux-amd64 ;;
	aarch64 | arm64) echo agent-linux-arm64 ;;
	*) fail "there is no kubun for the processor $(uname -m), only for x86_64 and aarch64" ;;
	esac
}

# Leaves the program in $work/agent.
fetch_program() {
	if [ -f "$from" ]; then
		fetch "$from" "$work/agent"
		[ -z "$sha256" ] || verify "$work/agent" "$sha256" "$from"
		return
	fi
	case $from in
	http://*) [ -n "$sha256" ] || fail "HTTP does not protect the checksums; pass --sha256 with that of SHA256SUMS" ;;
	https://*) ;;
	*) [ -f "$from/SHA256SUMS" ] || fail "$from is no release: it has no SHA256SUMS. Name one with --from" ;;
	esac
	name=$(program_name)
	fetch "$from/SHA256SUMS" "$work/SHA256SUMS"
	[ -z "$sha256" ] || verify "$work/SHA256SUMS" "$sha256" "$from/SHA256SUMS"
	expected=$(sed -n "s/^\([0-9a-f]\{64\}\) [ *]$name\$/\1/p" "$work/SHA256SUMS")
	[ -n "$expected" ] || fail "$from/SHA256SUMS does not list $name"
	fetch "$from/$name" "$work/agent"
	verify "$work/agent" "$expected" "$from/$name"
}

# The shell would print "Illegal instruction" for the program. 132 is its exit code after SIGILL.
try_program() {
	code=0
	errors=$({ "$work/agent" version >/dev/null || exit $?; } 2>&1) || code=$?
	[ "$code" != 0 ] || return 0
	[ "$code" != 132 ] || fail "this processor lacks instructions that kubun needs; on x86-64 that is SSE 4.2." \
		"In a virtual machine, choose the processor type \"host\" or \"x86-64-v2\" instead of \"kvm64\" or \"qemu64\""
	[ -z "$errors" ] || echo "$errors" >&2
	fail "the program does not run here. It needs glibc, and $(dirname "$work") must allow programs; \$TMPDIR names another folder"
}

main() {
	from=
	sha256=
	# Moves each flag of "agent install" to the end of the arguments, and takes the others out.
	left=$#
	while [ "$left" -gt 0 ]; do
		word=$1
		shift
		left=$((left - 1))
		case $word in
		--from | --sha256)
			[ "$left" -gt 0 ] || fail "$word needs a value"
			word=$word=$1
			shift
			left=$((left - 1))
			;;
		esac
		case $word in
		--from=*) from=${word#*=} ;;
		--sha256=*) sha256=${word#*=} ;;
		--token | --token=*) fail "other users can read the arguments of this script; use --token-file or \$KUBUN_TOKEN" ;;
		-h | --help) usage && return ;;
		*) set -- "$@" "$word" ;;
		esac
	done
	if [ -z "$from" ]; then
		# From a pipe, $0 is the shell, and the present folder cannot be trusted.
		case $0 in
		*.sh) from=$(dirname -- "$0") ;;
		*) fail "name the release with --from" ;;
		esac
	fi
	from=${from%/}

	work=$(mktemp -d "${TMPDIR:-/var/tmp}/kubun-install.XXXXXX")
	trap 'rm -rf "$work"' EXIT
	trap 'exit 130' HUP INT TERM
	fetch_program
	chmod 700 "$work/agent"
	try_program
	"$work/agent" install "$@"
}

# Nothing runs if a download of this script was cut off.
main "$@"
