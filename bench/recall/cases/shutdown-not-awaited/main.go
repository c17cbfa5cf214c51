package main

import (
	"net/http"
	"time"
)

var client = &http.Client{Timeout: 2 * time.Second}

func rate(*http.Request) (any, error) {
	response, err := client.Get(api + "/rate")
	if err != nil {
		return nil, err
	}
	return decode(response)
}

func main() {
	route("GET /rate", rate)
	drained := serve()
	if fixed {
		<-drained
	}
}
