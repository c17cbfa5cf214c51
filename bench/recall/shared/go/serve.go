package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"
)

var fixed = os.Getenv("FIXED") == "1"
var api = "http://127.0.0.1:" + os.Getenv("API")

// route answers with the handler's value as JSON, or with 503.
func route(pattern string, handler func(*http.Request) (any, error)) {
	http.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		value, err := handler(r)
		if err != nil {
			log.Printf("%s failed: %v", pattern, err)
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(value)
	})
}

// decode reads and closes a response of the API.
func decode(response *http.Response) (value any, err error) {
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the API answered %s", response.Status)
	}
	err = json.NewDecoder(response.Body).Decode(&value)
	return value, err
}

// serve returns on SIGTERM. Its channel closes when the open requests have finished.
func serve() <-chan struct{} {
	route("GET /health", func(*http.Request) (any, error) { return "ok", nil })
	server := &http.Server{Addr: "127.0.0.1:" + os.Getenv("WEB")}
	stop, drained := make(chan os.Signal, 1), make(chan struct{})
	signal.Notify(stop, syscall.SIGTERM)
	go func() {
		<-stop
		ctx, cancel := context.WithTimeout(context.Background(), 8*time.Second)
		defer cancel()
		server.Shutdown(ctx)
		close(drained)
	}()
	if err := server.ListenAndServe(); err != http.ErrServerClosed {
		log.Fatal(err)
	}
	return drained
}
