// Calls RATES without a timeout, and serves pprof on its own port.
package main

import (
	"net/http"
	_ "net/http/pprof"
	"os"
)

func main() {
	http.HandleFunc("/health", func(http.ResponseWriter, *http.Request) {})
	http.HandleFunc("/price", func(w http.ResponseWriter, _ *http.Request) {
		rates, err := http.Get("http://" + os.Getenv("RATES")) // the location
		if err != nil {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		rates.Body.Close()
	})
	http.ListenAndServe(os.Args[1]+":"+os.Args[2], nil)
}
