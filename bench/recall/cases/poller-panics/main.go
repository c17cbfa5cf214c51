package main

import (
	"log"
	"net/http"
	"sync/atomic"
	"time"
)

var client = &http.Client{Timeout: 2 * time.Second}

var latest atomic.Value

func refresh() {
	response, err := client.Get(api + "/rate")
	if err != nil {
		log.Printf("refresh failed: %v", err)
		if fixed {
			return
		}
	}
	if rate, err := decode(response); err == nil {
		latest.Store(rate)
	}
}

func main() {
	refresh()
	go func() {
		for range time.Tick(time.Second) {
			refresh()
		}
	}()
	route("GET /prices", func(*http.Request) (any, error) {
		return map[string]any{"tea": 7, "exchange": latest.Load()}, nil
	})
	<-serve()
}
