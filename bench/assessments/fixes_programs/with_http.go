// Calls with the default client, which has no timeout.
package main

import (
	"io"
	"log"
	"net/http"
	"os"
)

var client = http.DefaultClient

func product(w http.ResponseWriter, _ *http.Request) {
	ratings, err := client.Get("http://127.0.0.1:" + os.Args[2])
	if err != nil {
		log.Print(err)
		w.WriteHeader(http.StatusBadGateway)
		return
	}
	defer ratings.Body.Close()
	io.Copy(w, ratings.Body)
}

func main() {
	http.HandleFunc("/", func(http.ResponseWriter, *http.Request) {})
	http.HandleFunc("/product", product)
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Args[1], nil))
}
