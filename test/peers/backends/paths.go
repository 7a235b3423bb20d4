// This server answers with the paths that Go's router and file server read from a request.
package main

import (
	"fmt"
	"log"
	"net/http"
	"os"
	"path"
)

func main() {
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Args[1], http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, "%s\x00%s", r.URL.Path, path.Clean(r.URL.Path))
	})))
}
