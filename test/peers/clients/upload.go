// This client streams its input to a URL in chunks of a given size, and prints the answer.
package main

import (
	"io"
	"log"
	"net/http"
	"os"
	"strconv"
)

type chunks struct{ size int }

func (c chunks) Read(into []byte) (int, error) { return os.Stdin.Read(into[:min(len(into), c.size)]) }

func min(a, b int) int {
	if a < b {
		return a
	}
	return b
}

func main() {
	size, _ := strconv.Atoi(os.Args[2])
	response, err := http.Post(os.Args[1], "text/plain", chunks{size})
	if err != nil {
		log.Fatal(err)
	}
	io.Copy(os.Stdout, response.Body)
}
