// Queries without a deadline.
package main

import (
	"context"
	"database/sql"
	"log"
	"net/http"
	_ "net/http/pprof"
	"os"

	_ "github.com/jackc/pgx/v5/stdlib"
)

func main() {
	db, _ := sql.Open("pgx", "postgres://postgres@127.0.0.1:"+os.Args[2])
	db.SetMaxOpenConns(10)
	http.HandleFunc("/", func(http.ResponseWriter, *http.Request) {})
	http.HandleFunc("/product", func(response http.ResponseWriter, _ *http.Request) {
		ctx := context.Background()
		if _, err := db.ExecContext(ctx, "SELECT 1"); err != nil {
			http.Error(response, err.Error(), http.StatusServiceUnavailable)
		}
	})
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Args[1], nil))
}
