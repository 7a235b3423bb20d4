#!/bin/sh
# The one step of action.yml. test/e2e/local.test.ts runs it.
set -euf

repository=$GITHUB_ACTION_PATH/../../..
directory=$RUNNER_TEMP/kubun
mkdir -p "$directory/bin"

if [ -n "$INPUT_RELEASE" ]; then
	sh "$repository/scripts/install.sh" --from "$INPUT_RELEASE" --save-as "$directory/bin/agent" \
		${INPUT_PUBLIC_KEY:+"--public-key=$INPUT_PUBLIC_KEY"} ${INPUT_SHA256:+"--sha256=$INPUT_SHA256"}
else
	(cd "$repository" && npm run build -- --bytecode)
	cp "$repository/dist/agent" "$directory/bin/agent"
fi
ln -sf agent "$directory/bin/kubun"

# shellcheck disable=SC2086 # The flags are several words.
"$directory/bin/agent" local create --nodes "$INPUT_NODES" --kubeconfig "$directory/kubeconfig" $INPUT_FLAGS

echo "$directory/bin" >>"$GITHUB_PATH"
echo "KUBECONFIG=$directory/kubeconfig" >>"$GITHUB_ENV"
echo "kubeconfig=$directory/kubeconfig" >>"$GITHUB_OUTPUT"
