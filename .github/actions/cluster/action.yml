name: kubun cluster
description: Starts a Kubernetes cluster in the Docker of a Linux runner. The later steps have agent on their PATH, and KUBECONFIG.

inputs:
  release:
    description: URL or folder of a release. Without it, kubun is built from the commit of this action, which takes a minute or two.
  public-key:
    description: Ed25519 key that has signed the release. A URL needs this or sha256.
  sha256:
    description: Checksum of the file SHA256SUMS of the release.
  nodes:
    description: Number of nodes.
    default: "1"
  flags:
    description: Further flags of "agent local create", such as "--port 8080 --share .".

outputs:
  kubeconfig:
    description: Path of the administrator's kubeconfig.
    value: ${{ steps.start.outputs.kubeconfig }}

runs:
  using: composite
  steps:
    - id: start
      shell: bash
      run: sh "$GITHUB_ACTION_PATH/start.sh"
      env:
        INPUT_RELEASE: ${{ inputs.release }}
        INPUT_PUBLIC_KEY: ${{ inputs.public-key }}
        INPUT_SHA256: ${{ inputs.sha256 }}
        INPUT_NODES: ${{ inputs.nodes }}
        INPUT_FLAGS: ${{ inputs.flags }}
