#!/bin/sh
# Installs kubun as a service that starts at boot. See docs/getting-started/install.md.
#
# This script only downloads and verifies the binary. "agent install" does the rest, with all other flags.
set -eu

# The release build inserts its public key here.
own_key=''

usage() {
	cat <<'END'
Usage: install.sh [--from SOURCE] [--public-key KEY | --sha256 CHECKSUM] [flags of "agent install"]

  --from SOURCE      a release directory with SHA256SUMS, its URL, or the binary itself
                     (default: this script's directory)
  --public-key KEY   Ed25519 key that signed the release (default: the key built into this script)
  --sha256 CHECKSUM  checksum of SHA256SUMS or of the binary, verified instead of the signature
  --save-as FILE     save the verified binary to FILE, and install nothing

  sudo sh install.sh                                       the first node of a cluster
  sudo sh install.sh --join 10.0.0.5 --token-file token    an additional node
END
}

fail() {
	echo "error: $*" >&2
	exit 1
}

# fetch SOURCE TARGET BLOCKS. BLOCKS is the size limit in 512-byte blocks. HTTPS URLs never redirect to HTTP.
fetch() {
	(
		ulimit -f "$3" 2>/dev/null || true
		trap '' XFSZ
		case $1 in
		https://*) download "$1" "$2" https ;;
		http://*) download "$1" "$2" http,https ;;
		*) cp -- "$1" "$2" ;;
		esac
	) || fail "$1 cannot be read, or is too large"
}

download() {
	command -v curl >/dev/null || fail "a download needs curl; install it, or copy the release to this machine"
	if [ -t 2 ]; then progress=--progress-bar; else progress=--silent; fi
	curl --fail --show-error "$progress" --location --retry 3 --connect-timeout 30 --speed-time 30 --proto "=$3" --output "$2" -- "$1"
}

# verify FILE CHECKSUM NAME
verify() {
	found=$(sha256sum <"$1" | cut -d ' ' -f 1)
	[ "$found" = "$2" ] || fail "$3 has the checksum $found, not $2; it is corrupt or the wrong file"
}

# verify_signature KEY. SHA256SUMS.sig has an Ed25519 signature of SHA256SUMS.
verify_signature() {
	pin='pass the checksum of SHA256SUMS with --sha256'
	printf '%s\n' "$1" | grep -Eqx 'MCowBQYDK2VwAyEA[A-Za-z0-9+/]{43}=' ||
		fail "--public-key takes the 60 characters of an Ed25519 key, which begin with MCow"
	openssl pkeyutl -help 2>&1 | grep -q -- -rawin || fail "the signature needs OpenSSL 3; install it, or $pin"
	(fetch "$from/SHA256SUMS.sig" "$work/signature" 128) || fail "$from is not signed. If you have built it, $pin"
	printf -- '-----BEGIN PUBLIC KEY-----\n%s\n-----END PUBLIC KEY-----\n' "$1" >"$work/key"
	openssl pkeyutl -verify -rawin -pubin -inkey "$work/key" -in "$work/SHA256SUMS" -sigfile "$work/signature" >/dev/null 2>&1 ||
		fail "$from is not signed by the key $1; it may be forged. If you trust it, pass its key with --public-key, or $pin"
	echo "The release is signed by the key $1." >&2
}

program_name() {
	[ "$(uname -s)" = Linux ] || fail "kubun needs Linux"
	case $(uname -m) in
	x86_64) echo agent-linux-amd64 ;;
	aarch64 | arm64) echo agent-linux-arm64 ;;
	*) fail "there is no kubun for the processor $(uname -m), only for x86_64 and aarch64" ;;
	esac
}

is_url() {
	case $1 in
	http://* | https://*) return 0 ;;
	*) return 1 ;;
	esac
}

# Saves the binary as $work/agent.
fetch_program() {
	# A URL is also a relative path, at which another user may have planted a file.
	if ! is_url "$from" && [ -f "$from" ]; then
		[ -z "$public_key" ] || fail "one program has no signature; --public-key needs a release directory"
		fetch "$from" "$work/agent" 4000000
		[ -z "$sha256" ] || verify "$work/agent" "$sha256" "$from"
		return
	fi
	[ -n "$public_key$sha256" ] || public_key=$own_key
	if is_url "$from"; then
		[ -n "$public_key$sha256" ] || fail "this script knows no key that could verify the download;" \
			"pass its key with --public-key, or the checksum of SHA256SUMS with --sha256"
	else
		[ -f "$from/SHA256SUMS" ] || fail "$from is no release: it has no SHA256SUMS. Name one with --from"
	fi
	name=$(program_name)
	fetch "$from/SHA256SUMS" "$work/SHA256SUMS" 128
	[ -z "$sha256" ] || verify "$work/SHA256SUMS" "$sha256" "$from/SHA256SUMS"
	[ -z "$public_key" ] || verify_signature "$public_key"
	[ -n "$public_key$sha256" ] || echo "No signature was verified, so be sure where these files come from." >&2
	expected=$(sed -n "s/^\([0-9a-f]\{64\}\) [ *]$name\$/\1/p" "$work/SHA256SUMS")
	[ -n "$expected" ] || fail "$from/SHA256SUMS does not list $name"
	fetch "$from/$name" "$work/agent" 4000000
	verify "$work/agent" "$expected" "$from/$name"
}

# The shell would print "Illegal instruction" instead of a useful error. Exit code 132 means SIGILL.
try_program() {
	code=0
	errors=$({ "$work/agent" version >/dev/null || exit $?; } 2>&1) || code=$?
	[ "$code" != 0 ] || return 0
	[ "$code" != 132 ] || fail "this processor lacks instructions that kubun needs; on x86-64 that is SSE 4.2." \
		"In a virtual machine, choose the processor type \"host\" or \"x86-64-v2\" instead of \"kvm64\" or \"qemu64\""
	[ -z "$errors" ] || echo "$errors" >&2
	fail "the program does not run here. It needs glibc, and $(dirname "$work") must allow programs; \$TMPDIR names another directory"
}

main() {
	from=
	sha256=
	public_key=
	save_as=
	# Consumes this script's flags, and keeps the rest for "agent install".
	left=$#
	while [ "$left" -gt 0 ]; do
		word=$1
		shift
		left=$((left - 1))
		case $word in
		--from | --sha256 | --public-key | --save-as)
			[ "$left" -gt 0 ] || fail "$word needs a value"
			word=$word=$1
			shift
			left=$((left - 1))
			;;
		esac
		case $word in
		--from=*) from=${word#*=} ;;
		--sha256= | --public-key=) fail "${word%=} needs a value" ;;
		--sha256=*) sha256=$(printf %s "${word#*=}" | tr A-F a-f) ;;
		--public-key=*) public_key=${word#*=} ;;
		--save-as=*) save_as=${word#*=} ;;
		--token | --token=*) fail "other users can read the arguments of this script; use --token-file or \$KUBUN_TOKEN" ;;
		-h | --help) usage && return ;;
		*) set -- "$@" "$word" ;;
		esac
	done
	if [ -z "$from" ]; then
		# When piped to a shell, $0 is the shell, and the current directory cannot be trusted.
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
	"$work/agent" version 2>/dev/null | sed -n 's/^kubun: */This is kubun /p' >&2
	if [ -n "$save_as" ]; then
		[ $# = 0 ] || fail "--save-as installs nothing, so it takes no $1"
		install -m 755 -- "$work/agent" "$save_as"
	else
		"$work/agent" install "$@"
	fi
}

# Nothing runs if a download of this script was cut off.
main "$@"
