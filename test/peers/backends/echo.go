// This server logs each path, and echoes it without reading the request body.
package main

import (
	"fmt"
	"log"
	"net/http"
	"os"
	"strings"
	"time"
)

func main() {
	file, err := os.OpenFile(os.Getenv("REQUEST_LOG"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Args[1], http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintln(file, r.URL.Path)
		if strings.HasPrefix(r.URL.Path, "/slow") {
			time.Sleep(60 * time.Millisecond)
		}
		fmt.Fprint(w, r.URL.Path)
	})))
}
