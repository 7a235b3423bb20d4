name: Bug report
description: Something does not work as the documentation says, or not as it does in Kubernetes.
labels: [bug]
body:
  - type: markdown
    attributes:
      value: |
        Issues are public. If you have found a vulnerability, follow `SECURITY.md` instead.
  - type: textarea
    id: what-happened
    attributes:
      label: What happened, and what did you expect?
      description: Give the commands and manifests with which we can see it, too.
    validations:
      required: true
  - type: textarea
    id: support-archive
    attributes:
      label: The archive of `agent support`
      description: |
        Run `sudo agent support report.tar.gz` on a server, and drop the file here. It has no keys, tokens or values of Secrets.
        It does have names, images and addresses, so read it first. If the command fails, paste its output.
    validations:
      required: true
  - type: textarea
    id: status
    attributes:
      label: The output of `agent version` and `sudo agent status`
      description: If the status says "No problems" although something is broken, that is a second bug.
      render: text
    validations:
      required: true
  - type: textarea
    id: machines
    attributes:
      label: The machines
      description: Name the distribution, the number of nodes, and any firewall, VPN or Docker on them.
