package main

import (
	"net/http"
	"time"
)

var client = http.DefaultClient

func rate(*http.Request) (any, error) {
	response, err := client.Get(api + "/rate")
	if err != nil {
		return nil, err
	}
	return decode(response)
}

func main() {
	if fixed {
		client = &http.Client{Timeout: 2 * time.Second}
	}
	route("GET /rate", rate)
	<-serve()
}
