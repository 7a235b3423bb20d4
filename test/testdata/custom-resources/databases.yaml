# A database operator's definitions: versions, subresources, rules, pods' own schemas.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: databases.data.example.com
spec:
  group: data.example.com
  scope: Namespaced
  names:
    kind: Database
    listKind: DatabaseList
    plural: databases
    singular: database
    shortNames: [db, dbs]
    categories: [all, data]
  versions:
    - name: v1
      served: true
      storage: true
      subresources:
        status: {}
        scale:
          specReplicasPath: .spec.replicas
          statusReplicasPath: .status.readyReplicas
          labelSelectorPath: .status.selector
      additionalPrinterColumns:
        - { name: Engine, type: string, jsonPath: .spec.engine.name }
        - { name: Version, type: string, jsonPath: .spec.engine.version }
        - { name: Replicas, type: integer, jsonPath: .spec.replicas }
        - { name: Ready, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status' }
        - { name: Storage, type: string, jsonPath: .spec.storage.size, priority: 1 }
        - { name: Age, type: date, jsonPath: .metadata.creationTimestamp }
      selectableFields:
        - jsonPath: .spec.engine.name
      schema:
        openAPIV3Schema:
          description: A database and the machines that it runs on.
          type: object
          required: [spec]
          properties:
            apiVersion: { type: string }
            kind: { type: string }
            metadata: { type: object }
            spec:
              description: What the database should be like.
              type: object
              required: [engine, storage]
              x-kubernetes-validations:
                - rule: "!has(self.backup) || self.backup.enabled == false || has(self.backup.bucket)"
                  message: a backup needs a bucket
                  fieldPath: .backup.bucket
                - rule: "self.replicas % 2 == 1"
                  messageExpression: "'an even number of replicas (%d) has no majority'.format([self.replicas])"
              properties:
                engine:
                  description: The program that keeps the data.
                  type: object
                  required: [name, version]
                  properties:
                    name:
                      description: Which program.
                      type: string
                      enum: [postgres, mysql]
                      x-kubernetes-validations:
                        - rule: self == oldSelf
                          message: the engine of a database cannot change
                    version:
                      description: Its version, two numbers.
                      type: string
                      pattern: '^\d+\.\d+$'
                    parameters:
                      description: Settings, by name.
                      type: object
                      maxProperties: 100
                      additionalProperties:
                        x-kubernetes-int-or-string: true
                replicas:
                  description: How many machines keep a copy.
                  type: integer
                  format: int32
                  minimum: 1
                  maximum: 9
                  default: 1
                storage:
                  type: object
                  required: [size]
                  properties:
                    size:
                      anyOf: [{ type: integer }, { type: string }]
                      pattern: '^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$'
                      x-kubernetes-int-or-string: true
                    className: { type: string, nullable: true }
                users:
                  description: Who may sign in.
                  type: array
                  maxItems: 50
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [name]
                  items:
                    type: object
                    required: [name]
                    properties:
                      name: { type: string, maxLength: 63 }
                      roles:
                        type: array
                        maxItems: 20
                        x-kubernetes-list-type: set
                        items: { type: string, maxLength: 63 }
                        default: [reader]
                backup:
                  type: object
                  properties:
                    enabled: { type: boolean, default: true }
                    schedule: { type: string, default: "0 3 * * *" }
                    bucket: { type: string }
                podTemplate:
                  description: Laid over the pods that the operator makes.
                  type: object
                  x-kubernetes-preserve-unknown-fields: true
            status:
              description: What the operator saw.
              type: object
              properties:
                readyReplicas: { type: integer, format: int32 }
                selector: { type: string }
                conditions:
                  type: array
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  items:
                    type: object
                    required: [type, status]
                    properties:
                      type: { type: string }
                      status: { type: string, enum: ["True", "False", Unknown] }
                      reason: { type: string }
                      message: { type: string }
                      lastTransitionTime: { type: string, format: date-time }
    - name: v1beta1
      served: true
      storage: false
      deprecated: true
      deprecationWarning: data.example.com/v1beta1 Database is old; use data.example.com/v1 Database
      subresources:
        status: {}
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec: { type: object, x-kubernetes-preserve-unknown-fields: true }
            status: { type: object, x-kubernetes-preserve-unknown-fields: true }
