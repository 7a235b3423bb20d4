module kubun.dev/test/yaml-reader

go 1.27.0

require sigs.k8s.io/yaml v1.6.0

require go.yaml.in/yaml/v2 v2.4.4 // indirect
