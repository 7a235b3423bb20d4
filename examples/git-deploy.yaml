# Builds and deploys a Compose project on every push (docs/guides/continuous-deployment.md).
# Set REPOSITORY, replace "shop" with your project's name, and run "agent apply -f git-deploy.yaml".
apiVersion: v1
kind: Namespace
metadata: { name: shop-deployer }
---
apiVersion: v1
kind: Secret
metadata: { name: settings, namespace: shop-deployer }
stringData:
  REPOSITORY: https://git.example.com/me/site.git
  GIT_TOKEN: "" # for a private repository
  BRANCH: main
  COMPOSE_PROJECT_NAME: shop
  POLL_SECONDS: "30"
---
# Pod Security keeps the repository's Compose file from becoming root on a node.
apiVersion: v1
kind: Namespace
metadata: { name: shop, labels: { pod-security.kubernetes.io/enforce: baseline } }
---
apiVersion: v1
kind: ServiceAccount
metadata: { name: deployer, namespace: shop-deployer }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: deployer, namespace: shop }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: edit }
subjects: [{ kind: ServiceAccount, name: deployer, namespace: shop-deployer }]
---
apiVersion: v1
kind: ConfigMap
metadata: { name: deployer, namespace: shop-deployer }
data:
  poll.sh: |
    command -v buildah > /dev/null ||
      { apt-get update && apt-get install -y --no-install-recommends buildah netavark git ca-certificates; } || exit 1
    # A token in the URL would be stored in the checkout, and could end up in an image.
    git config --global credential.helper '!give() { echo username=token; echo "password=$GIT_TOKEN"; }; give'
    cd /work

    build() {
      rm -rf source &&
        git clone --quiet --depth 1 --recurse-submodules --branch "$BRANCH" "$REPOSITORY" source &&
        (cd source && timeout 1h agent compose build)
    }

    while true; do
      if ! commit=$(timeout 1m git ls-remote --exit-code "$REPOSITORY" "refs/heads/$BRANCH"); then
        echo "cannot read the branch $BRANCH" > unreadable
      else
        rm -f unreadable
        commit=${commit%%[!0-9a-f]*}
        if [ "$commit" != "$(cat built 2> /dev/null)" ] && [ "$commit $(($(date +%s) / 600))" != "$tried" ]; then
          # A failed build is repeated about every ten minutes. A failed release is not, because it may interrupt the site.
          tried="$commit $(($(date +%s) / 600))"
          rm -f built
          if ! build; then
            echo "the build of $commit failed; read this pod's log, and push a fix" > failed
          else
            (cd source && agent compose up --wait --remove-orphans) && rm -f failed ||
              echo "the release of $commit failed; read this pod's log, and push a fix" > failed
            echo "$commit" > built
          fi
          buildah rmi --all --force > /dev/null
        fi
      fi
      sleep "$POLL_SECONDS"
    done
  kubeconfig: |
    clusters:
      - name: local
        cluster:
          server: https://kubernetes.default.svc
          certificate-authority: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt
    users: [{ name: deployer, user: { tokenFile: /var/run/secrets/kubernetes.io/serviceaccount/token } }]
    contexts: [{ name: local, context: { cluster: local, user: deployer } }]
    current-context: local
  registries.conf: unqualified-search-registries = ["docker.io"]
---
# Remembers the last commit, so that a restart does not undo a rollback.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: work, namespace: shop-deployer }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: deployer, namespace: shop-deployer, annotations: { kubun.dev/restart-on-change: "true" } }
spec:
  strategy: { type: Recreate }
  selector: { matchLabels: { app: deployer } }
  template:
    metadata: { labels: { app: deployer } }
    spec:
      serviceAccountName: deployer
      # Root and SYS_ADMIN apply only inside the pod's own user namespace.
      hostUsers: false
      terminationGracePeriodSeconds: 1
      containers:
        - name: deployer
          image: debian:trixie-slim
          command: [sh, /etc/deployer/poll.sh]
          securityContext: { capabilities: { add: [SYS_ADMIN] }, appArmorProfile: { type: Unconfined } }
          envFrom: [{ secretRef: { name: settings } }]
          env:
            - { name: KUBECONFIG, value: /etc/deployer/kubeconfig }
            - { name: CONTAINERS_REGISTRIES_CONF, value: /etc/deployer/registries.conf }
            - { name: BUILDAH_ISOLATION, value: chroot }
            - { name: BUILDAH_LAYERS, value: "false" }
            - { name: STORAGE_DRIVER, value: vfs }
          # A pod that is not ready is a problem in "agent status", which raises an alert.
          readinessProbe:
            exec: { command: [sh, -c, '! cat /work/unreadable /work/failed 2> /dev/null | (read -r why && echo "$why")'] }
          volumeMounts:
            - { name: work, mountPath: /work }
            - { name: images, mountPath: /var/lib/containers }
            - { name: deployer, mountPath: /etc/deployer }
            - { name: agent, mountPath: /usr/local/bin/agent, readOnly: true }
      volumes:
        - { name: work, persistentVolumeClaim: { claimName: work } }
        - { name: images, emptyDir: {} }
        - { name: deployer, configMap: { name: deployer } }
        - { name: agent, hostPath: { path: /usr/local/bin/agent, type: File } }
