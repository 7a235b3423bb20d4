#!/bin/sh
# The one step of action.yml. test/e2e/local.test.ts runs it.
set -euf

repository=$GITHUB_ACTION_PATH/../../..
folder=$RUNNER_TEMP/kubun
mkdir -p "$folder/bin"

if [ -n "$INPUT_RELEASE" ]; then
	sh "$repository/scripts/install.sh" --from "$INPUT_RELEASE" --save-as "$folder/bin/agent" \
		${INPUT_PUBLIC_KEY:+"--public-key=$INPUT_PUBLIC_KEY"} ${INPUT_SHA256:+"--sha256=$INPUT_SHA256"}
else
	(cd "$repository" && npm run build -- --bytecode)
	cp "$repository/dist/agent" "$folder/bin/agent"
fi
ln -sf agent "$folder/bin/kubun"

# shellcheck disable=SC2086 # The flags are several words.
"$folder/bin/agent" local create --nodes "$INPUT_NODES" --kubeconfig "$folder/kubeconfig" $INPUT_FLAGS

echo "$folder/bin" >>"$GITHUB_PATH"
echo "KUBECONFIG=$folder/kubeconfig" >>"$GITHUB_ENV"
echo "kubeconfig=$folder/kubeconfig" >>"$GITHUB_OUTPUT"
