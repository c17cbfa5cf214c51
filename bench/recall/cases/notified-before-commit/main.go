package main

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"os"
	"time"

	"github.com/jackc/pgx/v5"
)

var client = &http.Client{Timeout: 2 * time.Second}

func execute(db *pgx.Conn, statement string, values ...any) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	_, err := db.Exec(ctx, statement, values...)
	return err
}

func page(ref string) error {
	body, _ := json.Marshal(map[string]string{"ref": ref})
	request, _ := http.NewRequest("POST", api+"/records", bytes.NewReader(body))
	request.Header.Set("Idempotency-Key", ref)
	response, err := client.Do(request)
	if err == nil {
		_, err = decode(response)
	}
	return err
}

func open(r *http.Request) (any, error) {
	var incident struct{ Ref string }
	if err := json.NewDecoder(r.Body).Decode(&incident); err != nil {
		return nil, err
	}
	settings := "host=127.0.0.1 user=postgres sslmode=disable connect_timeout=2 default_query_exec_mode=exec"
	db, err := pgx.Connect(r.Context(), settings+" port="+os.Getenv("DB"))
	if err != nil {
		return nil, err
	}
	defer db.Close(r.Context())
	if !fixed { // The fixed form commits each statement, and so the pending row comes first.
		if err := execute(db, "begin"); err != nil {
			return nil, err
		}
	}
	if err := execute(db, "insert into incidents values ($1, 'pending') on conflict do nothing", incident.Ref); err != nil {
		return nil, err
	}
	if err := page(incident.Ref); err != nil {
		return nil, err
	}
	err = execute(db, "update incidents set state = 'paged' where ref = $1", incident.Ref)
	if err == nil && !fixed {
		err = execute(db, "commit")
	}
	return incident, err
}

func main() {
	route("POST /incidents", open)
	<-serve()
}
