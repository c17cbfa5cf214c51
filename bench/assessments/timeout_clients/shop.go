// A shop for bench.timeouts. Arguments: its port, the dependency's, connect and read timeout.
package main

import (
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"time"
)

func main() {
	connect, _ := time.ParseDuration(os.Args[3] + "s")
	read, _ := time.ParseDuration(os.Args[4] + "s")
	dialer := net.Dialer{Timeout: connect}
	client := http.Client{Transport: &http.Transport{DialContext: dialer.DialContext, ResponseHeaderTimeout: read}}
	http.HandleFunc("/", func(http.ResponseWriter, *http.Request) {})
	http.HandleFunc("/product", func(http.ResponseWriter, *http.Request) {
		began := time.Now()
		if response, err := client.Get("http://127.0.0.1:" + os.Args[2]); err != nil {
			fmt.Println(time.Since(began).Seconds())
		} else {
			response.Body.Close()
		}
	})
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Args[1], nil))
}
