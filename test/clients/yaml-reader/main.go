// Converts YAML to JSON as Kubernetes does. Each input line is a YAML document as a JSON string.
// Each output line is {"value": …} or {"error": "…"}.
package main

import (
	"encoding/json"
	"log"
	"os"

	"sigs.k8s.io/yaml"
)

func main() {
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for input.More() {
		var document string
		if err := input.Decode(&document); err != nil {
			log.Fatal(err)
		}
		value, err := yaml.YAMLToJSON([]byte(document))
		result := map[string]any{"value": json.RawMessage(value)}
		if err != nil {
			result = map[string]any{"error": err.Error()}
		}
		if err := output.Encode(result); err != nil {
			log.Fatal(err)
		}
	}
}
