# Policies for namespaces with the label `policies=strict`. docs/guides/extending.md explains them.

# Rejects Deployments with more replicas than their namespace allows.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: { name: replica-limit }
spec:
  paramKind: { apiVersion: v1, kind: ConfigMap }
  matchConstraints:
    resourceRules:
      - { apiGroups: [apps], apiVersions: [v1], resources: [deployments], operations: [CREATE, UPDATE] }
  validations:
    - expression: object.spec.replicas <= int(params.data.replicas)
      messageExpression: "'at most ' + params.data.replicas + ' replicas here'"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: { name: replica-limit }
spec:
  policyName: replica-limit
  validationActions: [Deny]
  # The `limits` ConfigMap in the Deployment's own namespace.
  paramRef: { name: limits, parameterNotFoundAction: Allow }
  matchResources: { namespaceSelector: { matchLabels: { policies: strict } } }
---
# Warns about images without a version.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: { name: image-tags }
spec:
  matchConstraints:
    resourceRules:
      - { apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [CREATE] }
  matchConditions:
    - name: not-the-system
      expression: "!request.userInfo.groups.exists(g, g == 'system:nodes')"
  variables:
    - name: withoutVersion
      expression: object.spec.containers.filter(c, !c.image.matches('(:[^/]+|@sha256:[0-9a-f]{64})$') || c.image.endsWith(':latest'))
  validations:
    - expression: variables.withoutVersion.size() == 0
      messageExpression: "'no version: ' + variables.withoutVersion.map(c, c.image).join(', ')"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: { name: image-tags }
spec:
  policyName: image-tags
  validationActions: [Warn]
  matchResources: { namespaceSelector: { matchLabels: { policies: strict } } }
---
# Mutates pods: sets the time zone of all containers to UTC.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata: { name: utc }
spec:
  matchConstraints:
    resourceRules:
      - { apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [CREATE] }
  reinvocationPolicy: IfNeeded
  mutations:
    - patchType: ApplyConfiguration
      applyConfiguration:
        expression: |
          Object{
            spec: Object.spec{
              containers: object.spec.containers.map(c, Object.spec.containers{
                name: c.name,
                env: [Object.spec.containers.env{name: "TZ", value: "UTC"}]
              })
            }
          }
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata: { name: utc }
spec:
  policyName: utc
  matchResources: { namespaceSelector: { matchLabels: { policies: strict } } }
