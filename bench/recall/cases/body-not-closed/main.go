package main

import (
	"fmt"
	"net"
	"net/http"
	"time"
)

var client = &http.Client{Transport: &http.Transport{
	DialContext:           (&net.Dialer{Timeout: time.Second}).DialContext,
	ResponseHeaderTimeout: 2 * time.Second,
}}

func rate(*http.Request) (any, error) {
	response, err := client.Get(api + "/rate")
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		if fixed {
			response.Body.Close()
		}
		return nil, fmt.Errorf("rates answered %s", response.Status)
	}
	deadline := time.AfterFunc(2*time.Second, func() { response.Body.Close() })
	defer deadline.Stop()
	return decode(response)
}

func main() {
	route("GET /rate", rate)
	<-serve()
}
